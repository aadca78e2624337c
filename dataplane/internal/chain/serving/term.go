package serving

import (
	"cmp"
	"slices"
)

// Any node may begin a term, and the latest one wins at all nodes, so no leader is needed.

const (
	// maxLag is how much older than another upstream's head that of the serving one may be.
	maxLag = minute
	// levelLag is the same for a preferred upstream that takes over from a working one. Reads wait that long for it.
	levelLag = 2 * second
	// repeatEvery is how often one of the nodes repeats the term of a spare, for those that have missed it.
	repeatEvery = second
)

// A Term is the time for which one upstream serves.
type Term struct {
	Began           int64 // in unix nanoseconds; 0 = there was no takeover
	Serving, Former string
	Reason          Reason
}

// Reason is why an upstream has taken over. Nodes send these values to each other.
type Reason string

// These are the reasons.
const (
	Failed    Reason = "failed"    // The former upstream has not reported its head.
	Lagged    Reason = "behind"    // It was maxLag behind, or has not caught up within CatchUpTimeout.
	Preferred Reason = "preferred" // The new one comes earlier in the order.
)

type terms struct {
	term  Term
	epoch int64 // see Report
	// takenAt is when this node has learned of the term. By knownAt all nodes have.
	takenAt, knownAt int64
	isNews           bool // The other nodes need the term now.
	repeatAt         int64
	// lackingSince is since when reads have waited in vain for the serving upstream to reach the floor.
	lackingSince int64
}

// Term is the present term. Its Serving is empty unless that upstream has taken over, and still serves.
func (s *State) Term() Term {
	if s.term.Serving != s.Serving() {
		return Term{}
	}
	return s.term
}

// TakeTerm returns the term, and whether the other nodes have to get it now.
func (s *State) TakeTerm(now int64) (term Term, isDue bool) {
	isSpare := !s.isAlone() && s.Serving() != s.usable[0]
	isDue = s.isNews || (isSpare && now >= s.repeatAt)
	if isDue {
		s.isNews, s.repeatAt = false, now+repeatEvery
	}
	return s.term, isDue
}

// HearTerm takes the term of another node.
func (s *State) HearTerm(now int64, heard Term) {
	switch cmp.Or(cmp.Compare(heard.Began, s.term.Began), cmp.Compare(heard.Serving, s.term.Serving)) {
	case 0:
		s.repeatAt = now + repeatEvery + s.newsDelay // The sender goes on repeating it.
	case -1: // That node was cut off, or has decided at the same time. Its callers have seen its upstream's blocks.
		s.endTerm(now, heard.Serving)
		s.isNews = true
	case 1:
		s.upstream(heard.Serving).report.failedAt = Never
		s.begin(now, heard)
		if heard.Reason == Failed {
			s.HearFailure(now, heard.Former)
		}
		s.repeatAt = now + repeatEvery + s.newsDelay
	}
}

// KeepsFromServing reports whether a preferred upstream has just failed its report, which the other nodes must hear.
func (s *State) KeepsFromServing(now int64, name string) bool {
	place := slices.Index(s.order, name)
	return s.upstream(name).report.failedAt == now && place >= 0 && place < slices.Index(s.order, s.Serving())
}

// HearFailure follows a report that has failed at another node. That node alone may be unable to reach the upstream,
// and would take over again after each return. So the return is left to it for as long as it goes on asking.
func (s *State) HearFailure(now int64, name string) {
	if name == s.Serving() {
		return
	}
	r := &s.upstream(name).report
	r.failedAt, r.isOverdue = now, true // Its report might hang here too.
	r.heldUntil = now + s.reviewPause(now) + 2*int64(ReportTimeout)
	s.reviewAt = r.heldUntil
}

// endTerm raises the floor to all that callers can have seen at an upstream.
func (s *State) endTerm(now int64, name string) {
	u := s.upstream(name)
	u.floor.bound = u.boundAt(s.shownUntil(now, now+s.newsDelay))
}

func (s *State) takeOver(now int64, name string, reason Reason) {
	s.begin(now, Term{Began: max(s.term.Began+1, s.epoch+now), Serving: name, Former: s.Serving(), Reason: reason})
	s.isNews = true
}

func (s *State) begin(now int64, term Term) {
	if term.Reason != Preferred && now-s.takenAt > minute {
		s.troubleSince = now
	}
	for _, former := range []string{cmp.Or(s.Serving(), s.term.Serving), term.Former} {
		s.endTerm(now, former)
	}
	s.upstream(term.Serving).report.heldUntil = Never
	s.term, s.takenAt, s.knownAt, s.lackingSince = term, now, now+s.newsDelay, Never
	s.returnAt = now + s.reviewPause(now)
	s.reviewAt = s.returnAt
}

// reconsider follows each report. With Overtake, it is the only rule for which upstream serves.
func (s *State) reconsider(now int64) {
	serving := s.upstream(s.Serving())
	own, isPreferred, awaitsEarlier := &serving.report, true, false
	for _, name := range s.candidates() {
		u := s.upstream(name)
		isPreferred = isPreferred && u != serving
		switch r := &u.report; {
		case u == serving:
		case !r.works(now):
			if own.failedAt == now {
				r.request(now)
			}
			awaitsEarlier = awaitsEarlier || ((r.isWanted || r.running > 0) && !r.hasFailed())
		case own.fails(now) && awaitsEarlier: // That one would take over again a second later.
		case own.fails(now):
			s.takeOver(now, name, Failed)
			return
		case own.works(now) && r.isAheadOf(own, maxLag), s.lacksFloor(now) && s.hasFloor(now, u):
			s.takeOver(now, name, Lagged)
			return
		case !isPreferred || !s.mayReturn(now, r, own):
		case own.receivedAt < r.SentAt:
			own.request(now)
		default:
			s.takeOver(now, name, Preferred)
			return
		}
	}
}

// candidates are the usable upstreams, the preferred ones first.
func (s *State) candidates() []string {
	return slices.DeleteFunc(slices.Clone(s.order), func(name string) bool { return !slices.Contains(s.usable, name) })
}

func (r *report) isAheadOf(other *report, span int64) bool {
	return r.Height > other.Height && other.MadeAt != Never && r.MadeAt > other.MadeAt+span
}

func (s *State) hasLacked(now, span int64) bool {
	return s.lackingSince != Never && now-s.lackingSince >= span
}

// lacksFloor reports whether the serving upstream has had its time to catch up.
func (s *State) lacksFloor(now int64) bool {
	return s.hasLacked(now, int64(CatchUpTimeout)) && !s.hasFloor(now, s.upstream(s.Serving()))
}

// mayReturn reports whether a preferred upstream has reported in time, and is level with the serving one. It need
// not wait for returnAt if that one serves no reads anyway.
func (s *State) mayReturn(now int64, r, own *report) bool {
	isLevel := r.Height >= own.Height || (r.MadeAt != Never && own.MadeAt != Never && !own.isAheadOf(r, levelLag))
	return r.failedAt < r.SentAt && isLevel && (now >= max(s.returnAt, r.heldUntil) || s.hasLacked(now, levelLag))
}
