// Package serving makes the upstreams of a blockchain look like one: no result at the head is from an older block
// than any response that had arrived when its request was sent.
//
// Most results do not name their block, so they cannot be compared. Instead one upstream serves the chain for a
// term, and has every block that a response has reflected (term.go). The node compares upstreams only by reports
// of their newest blocks, which it requests for itself (report.go).
//
// For example, upstream A serves, and fails at 12:00:00. B takes over. Callers can have seen all that A had, so
// reads wait until B has that block (need.go). A cannot tell which it is, but B's block from 12:00:01 is proof enough.
//
// Pure: instants and spans are nanoseconds of the node's clock. A State only notes which reports it needs and
// which term it has begun; see TakeRequests and TakeTerm. Not safe for simultaneous use.
package serving

import (
	"math"
	"slices"
	"time"
)

const (
	second = int64(time.Second)
	minute = int64(time.Minute)
	// Never is the time of an event that has not happened.
	Never = math.MinInt64 / 2
)

// State is one node's knowledge of the upstreams of a chain.
type State struct {
	// usable are the upstreams that are not known to be on another chain, in the configured order.
	usable []string
	known  []*upstream
	// slot is the fixed interval of the chain's blocks; 0 = it has none.
	slot int64
	// newsDelay is how long other nodes may take to hear of a takeover.
	newsDelay int64
	// shownAt is when a caller of this node has last got a response, and servedAt one from the serving upstream.
	shownAt, servedAt int64

	terms  // term.go
	review // review.go
}

type upstream struct {
	name    string
	height  uint64 // the highest block that it has named; 0 = none yet
	report  report
	history history
	floor   floor

	behindAt int64 // see NoteTimeout
}

// New returns the state of a chain whose upstreams are not known yet.
func New(isClustered bool) State {
	s := State{
		takenAt: Never, knownAt: Never, repeatAt: Never, lackingSince: Never,
		checkedAt: Never, unservedSince: Never, silentAt: Never, unchecked: requestsPerCheck - firstCheck,
	}
	if isClustered {
		s.newsDelay = second / 4
	}
	return s
}

// Use sets the upstreams that are not known to be on another chain, and the interval of its blocks if that is fixed.
func (s *State) Use(now int64, usable []string, slot int64) {
	former := s.Serving()
	s.usable, s.slot = usable, slot
	if former != "" && former != s.Serving() { // Another first account is a takeover too.
		s.endTerm(now, former)
	}
}

// Forget follows a change of addresses or keys, or a purge. The term and the floors stay, because callers have seen
// those blocks all the same.
func (s *State) Forget() {
	for _, u := range s.known {
		u.height, u.history = 0, history{}
		u.report.forget()
	}
}

// isAlone reports whether there is nothing to compare.
func (s *State) isAlone() bool { return len(s.usable) < 2 }

func (s *State) upstream(name string) *upstream {
	for _, u := range s.known {
		if u.name == name {
			return u
		}
	}
	u := &upstream{name: name, report: report{notBefore: Never}, behindAt: Never}
	u.report.forget()
	s.known = append(s.known, u)
	return u
}

// Serving names the upstream that gets the reads at the head. It is empty if the provider has no spare.
func (s *State) Serving() string {
	switch {
	case len(s.usable) == 0:
		return ""
	case slices.Contains(s.usable, s.term.Serving):
		return s.term.Serving
	}
	return s.usable[0]
}

// IsGuest reports whether another upstream serves.
func (s *State) IsGuest(name string) bool { return !s.isAlone() && name != s.Serving() }

// Height is the highest block that an upstream has named.
func (s *State) Height(name string) uint64 { return s.upstream(name).height }

// NoteHeight records that an upstream has a block.
func (s *State) NoteHeight(name string, number uint64) {
	u := s.upstream(name)
	u.height = max(u.height, number)
}

// NoteShown records that a caller gets a block from an upstream without any wait, as on a socket. It reports
// whether that has raised the floor.
func (s *State) NoteShown(now int64, name string, number uint64) (hasRisen bool) {
	s.shownAt = now
	u := s.upstream(name)
	if name == s.Serving() || number <= u.floor.shown {
		return false
	}
	u.floor.shown = number
	return !s.isAlone()
}
