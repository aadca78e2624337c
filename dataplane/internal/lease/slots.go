package lease

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// slots is a node's part of a sliding window. A unit is a slot: taken when a request is admitted,
// and free again one window and quota.Margin after the request was written. Amounts are
// micro-tokens. Safe for simultaneous use.
type slots struct {
	window atomic.Int64 // nanoseconds; 0 = the limit is a bucket at present

	mu      sync.Mutex
	size    int64 // at this node
	own     int64 // no more of them are taken, except before lent
	lent    int64
	until   int64 // from then on none is
	pending int64 // taken by requests that are not written yet
	uses    quota.Uses
	taken   int64 // so far, and not refunded
}

func (s *slots) busy(now int64) int64 {
	s.uses.Expire(now)
	return s.pending + s.uses.Total()
}

func (s *slots) usable(now int64) int64 {
	switch {
	case now >= s.until:
		return 0
	case now < s.lent:
		return s.size
	}
	return min(s.size, s.own)
}

// level is what can be taken; below 0 if more is taken than may be.
func (s *slots) level(now int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usable(now) - s.busy(now)
}

// fits reports whether one request of that cost can ever be served from these slots.
func (s *slots) fits(now, cost int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cost <= s.usable(now)
}

func (s *slots) take(now, cost int64) limit.Decision {
	s.mu.Lock()
	defer s.mu.Unlock()
	level := max(s.usable(now)-s.busy(now), 0)
	d := limit.Decision{OK: cost <= level}
	if d.OK {
		s.pending, s.taken, level = s.pending+cost, s.taken+cost, level-cost
	}
	d.Remaining, d.RetryAfter = level/quota.Token, s.dueLocked(now, cost)
	if s.pending+s.uses.Total() > 0 {
		d.Reset = s.window.Load()
	}
	return d
}

// due is the time until these slots have served requests of that cost in all, each as early as
// possible.
func (s *slots) due(now, cost int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dueLocked(now, cost)
}

func (s *slots) dueLocked(now, cost int64) int64 {
	usable := s.usable(now)
	if usable == 0 {
		return limit.Never
	}
	cycle := s.window.Load() + quota.Margin
	rounds, wait := max(cost-1, 0)/usable, int64(0)
	if missing := cost - rounds*usable + s.busy(now) - usable; missing > 0 {
		wait = min(s.uses.When(missing), quota.FreeAt(now, s.window.Load())) - now
	}
	if rounds > (limit.Never-wait)/cycle {
		return limit.Never
	}
	return rounds*cycle + wait
}

// settle replaces what a request has taken: pending if free is 0, else until then. It returns
// when the new cost is free, if the request counts as written at now.
func (s *slots) settle(now, free, was, cost int64, rewritten bool) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken += cost - was
	if free == 0 {
		s.pending -= was
	} else {
		s.uses.Remove(free, was)
	}
	if free == 0 || rewritten || cost > was {
		free = quota.FreeAt(now, s.window.Load())
	}
	s.uses.Add(free, cost)
	return free
}

// shape sets how many slots there are. Those that leave are accounted for by the leader from
// now on; of those that come, unknown count as just used.
func (s *slots) shape(now, size, own, unknown int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uses.Cut(s.size - size)
	s.uses.Add(quota.FreeAt(now, s.window.Load()), unknown)
	s.size, s.own = size, own
}

// resize is shape for a node that has the whole window.
func (s *slots) resize(now, size, window, spent int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window.Store(window)
	s.uses.Add(quota.FreeAt(now, window), spent)
	s.size, s.own = size, size
}

// withdraw takes out the free slots beyond keep, and returns how many.
func (s *slots) withdraw(now, keep int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := max(s.size-max(s.busy(now), keep), 0)
	s.size -= n
	return n
}

// surplusAt is when withdraw next finds something beyond the node's own slots.
func (s *slots) surplusAt(now int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.pending + s.uses.Total()
	switch {
	case s.size <= s.own:
		return limit.Never
	case busy < s.size:
		return now
	}
	return s.uses.When(busy - s.size + 1)
}

func (s *slots) lend(until int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent = until
}

func (s *slots) end(until int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = until
}

// state is what is free, or below 0 owed; the time until more is free; and all that was taken.
func (s *slots) state(now int64) (balance, next, taken int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.busy(now)
	if busy > 0 {
		next = min(s.uses.When(1), quota.FreeAt(now, s.window.Load())) - now
	}
	return s.size - busy, next, s.taken
}
