package serving

// Reports cost quota, so an upstream that serves well is hardly asked for any.

const (
	// While a preferred upstream does not serve, it is asked at these intervals: the longer the trouble, the rarer.
	minReview, maxReview = second, 30 * second
	// An upstream can respond to everything and still be far behind. So its head's age is checked at the request
	// number firstCheck, and then after checkEvery and requestsPerCheck.
	firstCheck       = 10
	requestsPerCheck = 100
	checkEvery       = minute
	// slowSilence replaces ReportTimeout for checkEvery after a silence that was no hang.
	slowSilence = 10 * second
)

type review struct {
	order                            []string // the upstreams, the preferred ones first
	troubleSince, reviewAt, returnAt int64

	wasStalled bool

	unchecked int // requests since checkedAt
	checkedAt int64

	unservedSince int64 // when the oldest request was sent that no response has followed
	silentAt      int64 // when CheckSilence has last checked
	isWatched     bool  // CheckSilence will be called.
}

// Review counts a request, and asks for the reports that may change the serving upstream. order has the preferred
// upstreams first. isStalled says that the head of the serving one has stopped.
func (s *State) Review(now int64, order []string, isStalled bool) {
	if s.isAlone() {
		return
	}
	s.order = order
	s.unchecked++
	if isStalled && !s.wasStalled {
		s.troubleSince = now
	}
	s.wasStalled = isStalled
	serving, isDue := s.Serving(), now >= s.reviewAt
	if (isDue && isStalled) || (s.unchecked >= requestsPerCheck && now-s.checkedAt >= checkEvery) {
		s.NoteChecked(now, serving)
		s.Check(now)
	}
	if !isDue || (!isStalled && order[0] == serving) {
		return
	}
	s.reviewAt = now + s.reviewPause(now)
	for _, name := range s.candidates() {
		if name == serving {
			return
		}
		s.upstream(name).report.request(now)
	}
}

func (s *State) reviewPause(now int64) int64 {
	return min(max((now-s.troubleSince)/4, minReview), maxReview)
}

// Check asks the serving upstream for a report, unless one has just worked.
func (s *State) Check(now int64) {
	r := &s.upstream(s.Serving()).report
	if !s.isAlone() && (r.hasFailed() || now-r.receivedAt >= int64(ReportTimeout)) {
		r.request(now)
	}
}

// NoteChecked puts off the next check of an upstream's age, which this node or another one has made.
func (s *State) NoteChecked(now int64, name string) {
	if name == s.Serving() {
		s.unchecked, s.checkedAt = 0, now
	}
}

// NoteHead follows a response in which an upstream has named its newest block. If the serving one has gone far
// back, the next request has it checked.
func (s *State) NoteHead(name string, number uint64) {
	if name == s.Serving() && number+maxSetback < s.Height(name) {
		s.unchecked, s.checkedAt = requestsPerCheck, Never
	}
}

// checkAge follows a report of the serving upstream. The others are asked only if they can be maxLag ahead.
func (s *State) checkAge(now, madeAt int64) {
	if madeAt == Never {
		return
	}
	s.NoteChecked(now, s.Serving())
	for _, name := range s.usable {
		if r := &s.upstream(name).report; now-madeAt > maxLag && name != s.Serving() && !r.works(now) && !r.fails(now) {
			r.request(now)
		}
	}
}

// NoteSent follows a request to the serving upstream that should get a quick response. It reports whether
// CheckSilence has to be called after ReportTimeout.
func (s *State) NoteSent(now int64) (startsWatch bool) {
	if s.servedAt > s.unservedSince {
		s.unservedSince = now
	}
	startsWatch, s.isWatched = !s.isWatched, true
	return startsWatch
}

// CheckSilence checks the serving upstream if it has served nothing for ReportTimeout since such a request. It
// returns when to call it again, or Never.
func (s *State) CheckSilence(now int64) (again int64) {
	due := s.unservedSince + int64(ReportTimeout)
	if s.silentAt > s.takenAt && now-s.silentAt < checkEvery { // It has passed that check, so these reads are just slow.
		due = s.unservedSince + slowSilence
	}
	if s.servedAt <= s.unservedSince {
		if now < due {
			return due
		}
		s.unservedSince, s.silentAt = Never, now
		s.Check(now)
	}
	s.isWatched = false
	return Never
}
