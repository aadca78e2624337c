package serving

import (
	"math"
	"slices"
)

// unknown is the block of a bound that no report has settled yet. No upstream has it.
const unknown = math.MaxUint64

// maxQuiet is how far back a node without peers dates what callers have seen, if it has given them nothing since.
// They may know of later blocks from elsewhere, or from before the node's start.
const maxQuiet = 5 * second

// A bound is a block that is at least as new as all that an upstream had at an instant. The zero value demands nothing.
type bound struct {
	of    *upstream
	at    int64
	block uint64
	named uint64 // the upstream's height when the bound was made
}

func (u *upstream) boundAt(at int64) bound {
	return bound{of: u, at: at, block: unknown, named: u.height}
}

// floor is what callers can have seen at an upstream, and the serving one may lack.
type floor struct {
	bound        // of its last term
	shown uint64 // see NoteShown
}

// shownUntil is the last instant, up to a limit, at which a caller can have got a response from the serving upstream.
func (s *State) shownUntil(now, limit int64) int64 {
	if s.newsDelay > 0 { // The responses of other nodes are unknown.
		return limit
	}
	return min(max(s.shownAt, now-maxQuiet), limit)
}

// settle lowers a bound of an upstream as far as the reports allow, so that later blocks never prolong a wait.
//
// The upstream's own report since the instant is a bound. So is any report whose block no other can have followed
// by then. That rests on the node's clock, so it counts only if the upstream fails, or on a chain with slots.
func (s *State) settle(b *bound) {
	of := b.of
	if of == nil {
		return
	}
	if of.report.SentAt >= b.at {
		b.block = min(b.block, of.height)
	}
	if !of.report.hasFailed() && s.slot == 0 {
		return
	}
	for _, u := range s.known {
		// A slightly higher block that was named shows that a clock is wrong. A far higher one is false.
		isRefuted := u.report.Height < b.named && b.named <= u.report.Height+maxSetback
		if u.report.nextAt > b.at && !isRefuted && slices.Contains(s.usable, u.name) {
			b.block = min(b.block, u.report.Height)
		}
	}
}

// reaches reports whether u has a bound. An upstream without a head cannot be compared.
func (s *State) reaches(now int64, u *upstream, b *bound) bool {
	if u == b.of || u.height >= b.block || b.of.isHeadless(now) {
		return true
	}
	s.settle(b)
	return u.height >= b.block
}

func (s *State) reachesAll(now int64, u *upstream, bounds []bound) (all bool) {
	all = true
	for i := range bounds {
		all = s.reaches(now, u, &bounds[i]) && all
	}
	return all
}

// requestBounds asks for the reports that may let u reach the bounds, and reports whether any is missing. Both
// upstreams are asked at once, which saves a round trip.
func (s *State) requestBounds(now int64, u *upstream, bounds []bound) (isMissing bool) {
	for i := range bounds {
		b := &bounds[i]
		if s.reaches(now, u, b) {
			continue
		}
		isMissing = true
		at := b.at
		if b.block == unknown {
			b.of.report.requestSince(at)
		}
		if b.block == unknown && b.of.report.hasFailed() && s.slot == 0 { // Timestamps count whole seconds.
			at += second - (s.epoch+at)%second
		}
		u.report.requestSince(at)
	}
	return isMissing
}

// floors calls f for each usable upstream that does not serve.
func (s *State) floors(f func(of *upstream)) {
	serving := s.Serving()
	for _, of := range s.known {
		if of.name != serving && slices.Contains(s.usable, of.name) {
			f(of)
		}
	}
}

// namedFloor is the highest block that callers have got from such an upstream without a wait.
func (s *State) namedFloor() (block uint64) {
	s.floors(func(of *upstream) { block = max(block, of.floor.shown) })
	return block
}

// hasFloor reports whether u has all that callers can have seen at those upstreams.
func (s *State) hasFloor(now int64, u *upstream) (has bool) {
	has = true
	s.floors(func(of *upstream) { has = s.reaches(now, u, &of.floor.bound) && u.height >= of.floor.shown && has })
	return has
}
