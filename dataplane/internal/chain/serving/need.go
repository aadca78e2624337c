package serving

import "time"

// A caller gets only results that the serving upstream could have given. Any other upstream is a guest. Before a
// call at the head, a guest must have all that the serving upstream had when the request arrived. Afterwards the
// response is held until the serving upstream has all that the guest has.

// CatchUpTimeout bounds each of these waits, and that for the floor. It covers a block of 2 s, and a lag of 1 s.
const CatchUpTimeout = 4 * time.Second

// maxForecast is how far beyond a spare's head a caller may know of blocks. A list that ends later is open-ended.
const maxForecast = 64

// A Need is what a request demands of an upstream. It also remembers the bounds of one wait.
type Need struct {
	// AtHead says that a result may depend on the newest block. Otherwise it depends on Block at most.
	AtHead bool
	Block  uint64
	// From and To are the lowest and highest block that a list names; HasFrom is false if none names its start.
	From, To uint64
	HasFrom  bool
	// Report demands a report that has just worked.
	Report bool
	// Arrived is when the request or its response did. Since is when the present wait began.
	Arrived, Since int64
	// HasChoice says that the request would rather go elsewhere than wait for an upstream that lags or fails.
	HasChoice bool

	named  uint64  // namedFloor at the start of the wait
	bounds []bound // nil until they are needed
}

// A Verdict says whether an upstream may get a request.
type Verdict uint8

// These are the verdicts.
const (
	Ready   Verdict = iota
	Pending         // It may become ready after the next reports.
	Behind          // The same, but it lags, and the request has a choice.
	Silent          // It does not report its head.
	Pruned          // It may lack the start of a list.
)

// IsOpen reports whether an upstream is the first one, serves, and has the floor. It is then ready for any Need.
func (s *State) IsOpen(now int64, name string) bool {
	isOpen := s.isAlone() || (name == s.Serving() && name == s.usable[0] && s.hasFloor(now, s.upstream(name)))
	if isOpen {
		s.lackingSince = Never
	}
	return isOpen
}

// IsReady reports whether an upstream meets a need, without asking for anything.
func (s *State) IsReady(now int64, name string, n *Need) bool {
	u := s.upstream(name)
	return s.isAlone() || u.isHeadless(now) || (s.hasBlocks(now, u, n) && s.hasHistory(u, n))
}

// Admit judges an upstream for a need. Unless it is ready, it asks for the reports that may change that.
func (s *State) Admit(now int64, name string, n *Need) Verdict {
	u, serving := s.upstream(name), s.upstream(s.Serving())
	r := &u.report
	switch {
	case s.isAlone(), u.isHeadless(now):
		return Ready
	case s.hasBlocks(now, u, n) && (!n.Report || r.works(now)):
		if u == serving && n.AtHead {
			s.lackingSince = Never
		}
		return s.admitList(now, u, n)
	case n.HasChoice && r.works(now) && u.height < serving.height && r.nextAt+levelLag < r.SentAt:
		return Behind
	case r.hasFailed() && r.failedAt >= n.Since && !r.isOverdue:
		return Silent
	case n.HasChoice && r.fails(now):
		r.request(now) // for later requests
		return Silent
	}
	s.requestMissing(now, u, n)
	return Pending
}

func (s *State) hasBlocks(now int64, u *upstream, n *Need) bool {
	// Some nodes cut a list short at their head. The first upstream does that as in a direct call.
	if u.name != s.usable[0] && n.To > u.height && (n.To <= u.height+maxForecast || !u.report.works(now)) {
		return false
	}
	if !n.AtHead && n.Block <= u.height {
		return true
	}
	serving := s.upstream(s.Serving())
	if u == serving && n.Arrived < s.knownAt { // It has taken over since, and its result may be cached for later requests.
		n.Arrived, n.bounds = s.knownAt, nil
	}
	if n.bounds == nil {
		s.setBounds(now, serving, n)
	}
	return s.reachesAll(now, u, n.bounds) && u.height >= n.named && (n.Block <= u.height || n.Block > serving.height)
}

// setBounds fixes what callers can have seen when the request arrived. A later takeover adds nothing for a guest.
func (s *State) setBounds(now int64, serving *upstream, n *Need) {
	at := s.shownUntil(now, n.Arrived)
	if n.Block > serving.height { // The caller knows that block from elsewhere.
		at = n.Arrived
	}
	n.named, n.bounds = s.namedFloor(), []bound{serving.boundAt(at)}
	s.floors(func(of *upstream) {
		s.settle(&of.floor.bound)
		b := of.floor.bound
		b.at = min(b.at, n.Arrived)
		n.bounds = append(n.bounds, b)
	})
}

func (s *State) requestMissing(now int64, u *upstream, n *Need) {
	serving := s.upstream(s.Serving())
	if (!n.AtHead && n.Block <= serving.height) || !s.requestBounds(now, u, n.bounds) {
		u.report.request(now)
	}
	if u != serving || s.hasFloor(now, u) {
		return
	}
	if s.lackingSince == Never {
		s.lackingSince = now
	}
	if s.hasLacked(now, levelLag) { // One of the others may have to take over.
		s.floors(func(of *upstream) { of.report.request(now) })
	}
}

// Release reports whether a caller may get the response of an upstream now. Otherwise it asks for the reports that
// may change that. If none is needed, retryAt says when to call again. n may be nil for a first, cheap try.
func (s *State) Release(now int64, name string, n *Need) (isFree bool, retryAt int64) {
	guest, serving := s.upstream(name), s.upstream(s.Serving())
	switch {
	case !s.IsGuest(name):
		s.servedAt = now
	case n == nil:
		return false, Never
	case serving.isHeadless(now), !n.AtHead && n.Block <= serving.height:
	default:
		if n.bounds == nil {
			n.bounds = []bound{guest.boundAt(n.Arrived)}
		}
		if s.requestBounds(now, serving, n.bounds) {
			return false, Never
		}
	}
	if now < s.knownAt { // Other nodes may still use the former upstream.
		return false, s.knownAt
	}
	s.shownAt = now
	return true, Never
}

// Overtake follows a response that was held for CatchUpTimeout. The guest takes over if its report works, or if the
// response must not be lost. It reports whether it has.
func (s *State) Overtake(now int64, name string, mustDeliver bool) bool {
	takesOver := mustDeliver || s.upstream(name).report.works(now)
	if takesOver && name != s.Serving() {
		s.takeOver(now, name, Lagged)
	}
	return takesOver
}

// NoteTimeout follows a wait of CatchUpTimeout for Admit.
func (s *State) NoteTimeout(now int64, name string) {
	if u := s.upstream(name); u.report.works(now) && (s.IsGuest(name) || s.lackingSince != Never) {
		u.behindAt = now
	}
}

// Behind names the upstreams for whose blocks a read has waited in vain within the last minute. One that lags while
// nobody needs it is not listed: on a fast chain nearly every spare does.
func (s *State) Behind(now int64) (names []string) {
	for _, u := range s.known {
		if now-u.behindAt < minute {
			names = append(names, u.name)
		}
	}
	return names
}
