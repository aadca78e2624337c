package lease

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// slots is a node's part of a sliding window. Each unit is a slot. A slot is taken when a request
// is admitted, and is free again one window and quota.Margin after the request was written to the
// upstream. Amounts are micro-tokens. It is safe for concurrent use.
//
// A taken slot is counted either in pending or in uses, and busy is their sum. A request is
// admitted only if busy then stays within usable. busy can still exceed usable, when a request
// costs more than it took or the node's part shrinks. Nothing is admitted until it has fallen.
type slots struct {
	// window is the length in nanoseconds. It is 0 while the limit is a token bucket.
	window atomic.Int64

	mu sync.Mutex
	// size is the number of slots at this node, including borrowed ones.
	size int64
	// own is the number that the node may use at any time. It may use the others only before
	// loanEnd.
	own     int64
	loanEnd int64
	// expiry is when the lease ends. From then on no slot can be taken.
	expiry int64
	// pending is the slots of requests that are not written yet, so their time has not begun.
	pending int64
	// uses has the slots of written requests, by the time at which they become free.
	uses quota.Uses
	// taken is the running total of the slots taken, less refunds.
	taken int64
}

func (s *slots) busy(now int64) int64 {
	s.uses.Expire(now)
	return s.pending + s.uses.Total()
}

func (s *slots) usable(now int64) int64 {
	switch {
	case now >= s.expiry:
		return 0
	case now < s.loanEnd:
		return s.size
	}
	return min(s.size, s.own)
}

// level is the number of free slots. It is negative if more are taken than the node may use.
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
		s.pending += cost
		s.taken += cost
		level -= cost
	}
	d.Remaining, d.RetryAfter = level/quota.Token, s.dueLocked(now, cost)
	if s.pending+s.uses.Total() > 0 {
		d.Reset = s.window.Load()
	}
	return d
}

// due is the time until these slots can have paid for the given total cost, if each is taken as
// soon as it is free.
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

// settle replaces a request's oldCost by cost, and returns when the new slots become free. freeAt is
// that time for the old slots, or 0 if they are pending. The window starts again at now if they are
// pending, if the request has just been written (rewritten), or if it costs more than before.
func (s *slots) settle(now, freeAt, oldCost, cost int64, rewritten bool) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken += cost - oldCost
	if freeAt == 0 {
		s.pending -= oldCost
	} else {
		s.uses.Remove(freeAt, oldCost)
	}
	if freeAt == 0 || rewritten || cost > oldCost {
		freeAt = quota.FreeAt(now, s.window.Load())
	}
	s.uses.Add(freeAt, cost)
	return freeAt
}

// setSize sets the number of slots. The leader accounts for removed slots from now on. unknown is
// the number of added slots whose last use is not known; they count as just used.
func (s *slots) setSize(now, size, own, unknown int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uses.Cut(s.size - size)
	s.uses.Add(quota.FreeAt(now, s.window.Load()), unknown)
	s.size, s.own = size, own
}

// resize is setSize for a standalone node, which has the whole window. spent is the slots to count as just used.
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

// surplusAt is when a borrowed slot is next free, so that withdraw can return it.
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

func (s *slots) setLoanEnd(until int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loanEnd = until
}

func (s *slots) setExpiry(until int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expiry = until
}

// state returns the number of free slots (negative for a debt), the time until another becomes free, and
// the running total.
func (s *slots) state(now int64) (balance, next, taken int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.busy(now)
	if busy > 0 {
		next = min(s.uses.When(1), quota.FreeAt(now, s.window.Load())) - now
	}
	return s.size - busy, next, s.taken
}
