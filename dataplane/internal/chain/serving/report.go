package serving

import "time"

const (
	// ReportTimeout is how long an upstream may take for a report before that counts as failed.
	ReportTimeout = 2 * time.Second
	// reportLasts is how long a report says whether the upstream works.
	reportLasts = 5 * second
	// An upstream is asked every reportEvery at most, after a burst of reportBurst.
	reportEvery = second / 2
	reportBurst = 3
	// maxFuture is how far a head's timestamp may be ahead of the node's clock. Beyond it the head is false.
	maxFuture = 15 * second
	// maxSetback is by how many blocks an upstream's backends may differ. A head that is lower still shows that
	// the upstream has gone back, or that its height was false.
	maxSetback = 64
)

// A Report is an upstream's response to a request for its newest block.
type Report struct {
	SentAt int64
	Height uint64 // 0 = the request has failed
	MadeAt int64  // the block's timestamp, on the node's clock; Never = unknown
	// IsHeadless says that the upstream lacks the methods, as an ERC-4337 bundler does.
	IsHeadless bool
	// Epoch is the time of day at the node's instant 0, in unix nanoseconds.
	Epoch int64
}

// report has an upstream's last Report that has worked, and the state of the requests.
type report struct {
	Report
	receivedAt int64
	nextAt     int64 // No block can have followed Height before then.

	failedAt      int64
	isOverdue     bool // The request that has failed may still succeed.
	headlessUntil int64
	heldUntil     int64 // see HearFailure

	isWanted           bool
	running            int
	startAt, notBefore int64
}

func (r *report) forget() {
	r.Report = Report{SentAt: Never, MadeAt: Never}
	r.receivedAt, r.nextAt, r.failedAt, r.headlessUntil, r.heldUntil = Never, Never, Never, Never, Never
}

func (r *report) hasFailed() bool      { return r.failedAt > r.receivedAt }
func (r *report) fails(now int64) bool { return r.hasFailed() && now-r.failedAt < reportLasts }
func (r *report) works(now int64) bool { return !r.hasFailed() && now-r.receivedAt < reportLasts }

// request asks for a report, unless one is on its way. All who wait share it.
func (r *report) request(now int64) {
	if r.running == 0 {
		r.want(now)
	}
}

// requestSince is request for a report that is sent at an instant or later. An earlier one does not delay it,
// unless the upstream fails.
func (r *report) requestSince(at int64) {
	if r.running == 0 || (r.startAt < at && !r.hasFailed()) {
		r.want(at)
	}
}

func (r *report) want(at int64) {
	if !r.isWanted {
		r.isWanted, r.startAt = true, max(at, r.notBefore-(reportBurst-1)*reportEvery)
	}
}

// A Request is for a report or, if it names a block, for the receipts of that block or of one just below.
type Request struct {
	Upstream string
	At       int64
	Block    uint64
}

// TakeRequests returns what has to be requested now. Each Request must end in NoteReport or NoteHistory.
func (s *State) TakeRequests(now int64) (all []Request) {
	for _, u := range s.known {
		if r := &u.report; r.isWanted {
			r.startAt = max(r.startAt, now)
			r.isWanted, r.running, r.notBefore = false, r.running+1, max(r.notBefore, r.startAt)+reportEvery
			all = append(all, Request{Upstream: u.name, At: r.startAt})
		}
		if h := &u.history; h.wanted != 0 {
			all = append(all, Request{Upstream: u.name, At: now, Block: h.wanted})
			h.wanted, h.isRunning = 0, true
		}
	}
	return all
}

// NoteOverdue follows a request that has taken ReportTimeout.
func (s *State) NoteOverdue(now int64, name string) {
	s.upstream(name).report.running = max(s.upstream(name).report.running-1, 0)
	s.fail(now, name, now-int64(ReportTimeout), true)
	s.reconsider(now)
}

// fail ignores a request from before the upstream's term, because another node has found it working since.
func (s *State) fail(now int64, name string, sentAt int64, isOverdue bool) {
	if r := &s.upstream(name).report; name != s.Serving() || sentAt >= s.takenAt {
		r.failedAt, r.isOverdue = now, isOverdue
	}
}

// NoteReport ends a request, and reports whether the head is credible. isLate says that NoteOverdue came first.
func (s *State) NoteReport(now int64, name string, got Report, isLate bool) (works bool) {
	u := s.upstream(name)
	r := &u.report
	if !isLate {
		r.running = max(r.running-1, 0)
	}
	s.epoch = got.Epoch
	works = got.Height != 0 && got.MadeAt <= now+maxFuture
	switch {
	case got.SentAt < r.SentAt, isLate && !works: // There is newer knowledge.
		return false
	case works:
		s.accept(now, u, got)
	case got.IsHeadless && r.Height == 0:
		r.headlessUntil, r.failedAt = now+minute, Never
	default:
		s.fail(now, name, got.SentAt, false)
	}
	s.reconsider(now)
	return works
}

func (s *State) accept(now int64, u *upstream, got Report) {
	r := &u.report
	r.Report, r.receivedAt, r.headlessUntil = got, now, Never
	r.nextAt = got.MadeAt + s.slot
	if got.MadeAt > now { // One of the clocks is wrong, so the slot proves nothing.
		r.nextAt = now
	}
	u.height = max(u.height, got.Height)
	// Without this, a false height could be a floor that no upstream ever reaches.
	for _, block := range []*uint64{&u.height, &u.floor.shown, &u.floor.block} {
		if *block != unknown && got.Height+maxSetback < *block {
			*block = got.Height
		}
	}
	if u.name == s.Serving() {
		s.checkAge(now, got.MadeAt)
	}
}

// HasHead reports whether any upstream has named a block.
func (s *State) HasHead() bool {
	for _, u := range s.known {
		if u.height != 0 {
			return true
		}
	}
	return false
}

func (u *upstream) isHeadless(now int64) bool { return now < u.report.headlessUntil }
