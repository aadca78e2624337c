package limit

import (
	"math"
	"runtime"
	"sync/atomic"
)

// Share says what a bucket is while it is a part of a greater one: the rest is
// held by other nodes and by their leader. Out of range counts as 0.
type Share struct {
	Rate     int64 // nano-tokens per second, 0..1e18
	Capacity int64 // micro-tokens that it holds at most, 0..1e15
	Low      int64 // micro-tokens; a Take that leaves less signals low water
}

// share is what a Take reads of it beside the epoch.
type share struct {
	retryAfter atomic.Int64 // the longest wait to tell; Never on its own
	signalled  atomic.Bool  // low water, since ResetLowWater
	lowWater   chan<- struct{}
}

// count is what all Takes and Refunds of a bucket came to.
type count struct {
	refused atomic.Uint64
	dearer  atomic.Int64 // by how many micro-tokens the refused cost more than a token each, or less
	spilled atomic.Int64 // micro-tokens that were earned while it was full
	taken   int64        // micro-tokens in epochs that are over, spilled ones included; guarded by configuring
}

// NewShare returns a bucket that holds and earns nothing, and refuses all until
// Reshape and End say otherwise. It signals lowWater, which may be nil and
// shared by many buckets, whenever a Take leaves less than Low or is refused, once
// until ResetLowWater. A Take never waits: without room in the channel it is silent.
func NewShare(now int64, lowWater chan<- struct{}) *Bucket {
	m := newAccrual(now, Params{})
	b := newBucket(m, m.full(0))
	b.lowWater = lowWater
	b.until.Store(math.MinInt64)
	return b
}

// Reshape makes the bucket another share from now on and puts add micro-tokens
// in. What does not fit the new capacity is lost.
func (b *Bucket) Reshape(now int64, s Share, add int64) {
	b.configuring.Lock()
	defer b.configuring.Unlock()
	old := b.epoch.Load()
	e := &epoch{accrual: old.next(now, shareAccrual(s))}
	scale := finestUnit / e.unit
	e.low = s.Low / scale
	b.replace(old, e, max(add, 0)/scale)
}

// shareAccrual is the accrual of a share; its origin and rest are set by next.
func shareAccrual(s Share) accrual {
	if s.Rate < 0 || s.Rate > MaxRate*second {
		s.Rate = 0
	}
	if s.Capacity < 0 || s.Capacity > MaxBurst*finestUnit {
		s.Capacity = 0
	}
	m := newAccrual(0, Params{Num: uint64(s.Rate), Den: second})
	m.burst = s.Capacity / (finestUnit / m.unit)
	return m
}

// Withdraw takes out what is above keep, in micro-tokens, and says how much it
// was.
func (b *Bucket) Withdraw(now, keep int64) int64 {
	b.configuring.Lock() // so that the epoch is not sealed
	defer b.configuring.Unlock()
	e := b.epoch.Load()
	earned, _ := e.read(now)
	scale := finestUnit / e.unit
	for {
		spent := e.spent.Load()
		level := e.level(earned, spent)
		surplus := level - (max(keep, 0)+scale-1)/scale
		if surplus <= 0 {
			return 0
		}
		if e.spent.CompareAndSwap(spent, earned-level+surplus) {
			b.taken -= (surplus + max(earned-spent-e.burst, 0)) * scale // neither was taken by a request
			return surplus * scale
		}
	}
}

// TakeExcess takes out what was refunded to a bucket that earns nothing and has no room for
// it any more, and says how much it was, in micro-tokens.
func (b *Bucket) TakeExcess(now int64) int64 {
	b.configuring.Lock()
	defer b.configuring.Unlock()
	e := b.epoch.Load()
	if e.num > 0 {
		return 0
	}
	earned, _ := e.read(now)
	for {
		spent := e.spent.Load()
		excess := earned - spent - e.burst
		if excess <= 0 {
			return 0
		}
		if e.spent.CompareAndSwap(spent, earned-e.burst) {
			b.taken -= excess * (finestUnit / e.unit)
			return excess * (finestUnit / e.unit)
		}
	}
}

// End sets the moment from which on all is refused. To go on with less after an
// end, Reshape first: a Take that sees the later end then sees that too.
func (b *Bucket) End(until int64) { b.until.Store(until) }

// Ended reports whether all is refused at now, whatever the bucket holds.
func (b *Bucket) Ended(now int64) bool { return now >= b.until.Load() }

// TellAtMost bounds the RetryAfter of refusals, because a share may be enlarged
// long before it has earned a token by itself.
func (b *Bucket) TellAtMost(ns int64) { b.retryAfter.Store(ns) }

// Level is how much the bucket holds, in micro-tokens, never below 0.
func (b *Bucket) Level(now int64) int64 { return max(b.Balance(now), 0) }

// Balance is Level, or below 0 a debt.
func (b *Bucket) Balance(now int64) int64 {
	for {
		e := b.epoch.Load()
		earned, _ := e.read(now)
		if spent := e.spent.Load(); spent != sealed {
			return e.level(earned, spent) * (finestUnit / e.unit)
		}
		runtime.Gosched()
	}
}

// Room is how many micro-tokens the bucket can take in before it is full.
func (b *Bucket) Room(now int64) int64 {
	e := b.epoch.Load()
	return max(e.burst*(finestUnit/e.unit)-b.Balance(now), 0)
}

// Missed are the micro-tokens that were refused so far.
func (b *Bucket) Missed() int64 { return int64(b.refused.Load())*finestUnit + b.dearer.Load() }

// Counts are the micro-tokens taken and not refunded and the Takes refused so
// far. They are for statistics: with a racing Take the first may be ahead by
// what was spilled at that moment, and come back.
func (b *Bucket) Counts() (taken int64, refused uint64) {
	b.configuring.Lock()
	defer b.configuring.Unlock()
	e := b.epoch.Load()
	taken = b.taken + (e.spent.Load()-e.start)*(finestUnit/e.unit)
	return taken - b.spilled.Load(), b.refused.Load()
}

// BelowLowWater reports whether low water was signalled since ResetLowWater.
func (b *Bucket) BelowLowWater() bool { return b.signalled.Load() }

// ResetLowWater lets low water be signalled again.
func (b *Bucket) ResetLowWater() { b.signalled.Store(false) }

// SignalLowWater signals it whatever there is.
func (b *Bucket) SignalLowWater() {
	if b.lowWater == nil || b.signalled.Load() || !b.signalled.CompareAndSwap(false, true) {
		return
	}
	select {
	case b.lowWater <- struct{}{}:
	default: // it is signalled already
	}
}

// refuse answers a Take that finds too little or comes after the end.
func (b *Bucket) refuse(e *epoch, level, amount int64, rest uint64, ended bool) Decision {
	b.refused.Add(1)
	if amount != finestUnit {
		b.dearer.Add(min(amount, most) - finestUnit)
	}
	b.SignalLowWater()
	if ended {
		level = min(level, 0)
	}
	d := e.report(false, level, e.cost(amount), rest)
	d.RetryAfter = min(d.RetryAfter, b.retryAfter.Load())
	return d
}

// Refuse counts a request that may not take although there may be enough.
func (b *Bucket) Refuse(now, amount int64) Decision {
	e := b.epoch.Load()
	_, rest := e.read(now)
	return b.refuse(e, 0, amount, rest, false)
}

// Due is the time until the bucket has paid for a request after others that cost ahead, in
// micro-tokens; Never if it will not.
func (b *Bucket) Due(now, amount, ahead int64) int64 {
	for !b.Ended(now) {
		e := b.epoch.Load()
		earned, rest := e.read(now)
		if e.cost(amount) > e.burst {
			break
		}
		if spent := e.spent.Load(); spent != sealed {
			return e.wait(e.cost(amount)+e.cost(ahead)-e.level(earned, spent), rest)
		}
		runtime.Gosched()
	}
	return Never
}
