package lease

import (
	"math"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Window is one window of an account at a provider, as requests take from it: a bucket of
// units, a sliding window, or the total of a period. Costs are in thousandths of a unit. All
// methods may be called at the same time.
type Window struct {
	limiter *limiter // nil for a period
	lease   *Lease   // of the limiter; nil when the node is on its own
	period  *Period
	pacer   *pacer // see For
}

// NewBucketWindow is a window without periods. l is its lease in a cluster, else nil.
func NewBucketWindow(b *limit.Bucket, l *Lease) *Window {
	if l != nil {
		return &Window{limiter: &l.limiter, lease: l}
	}
	s := &limiter{bucket: b}
	s.queue.source, s.slots.expiry = s, limit.Never
	return &Window{limiter: s}
}

// NewPeriodWindow is a window whose total begins anew at each boundary.
func NewPeriodWindow(p *Period) *Window { return &Window{period: p} }

// Bucket is that of a window without periods.
func (w *Window) Bucket() *limit.Bucket { return w.limiter.bucket }

// Configure changes the window of a node that is on its own: a bucket or, with a length, a
// sliding window of p.Burst units. Nothing is refilled.
func (w *Window) Configure(now int64, p limit.Params, length int64) {
	s, spent := w.limiter, int64(0)
	switch {
	case length > 0 && !s.sliding():
		if taken, _ := s.bucket.Counts(); taken > 0 {
			spent = p.Burst*quota.Token - s.bucket.Level(now)
		}
		fallthrough
	case length > 0:
		s.bucket.Configure(now, limit.Params{})
		s.slots.resize(now, p.Burst*quota.Token, length, spent)
	default:
		s.bucket.Configure(now, p)
		if taken := w.Taken(now); taken.Units > 0 {
			s.bucket.Owe(now, taken.Units*micro)
		}
		s.slots.window.Store(0)
	}
	s.queue.serve(now)
}

// Taken are slots of a sliding window, in thousandths of a unit, and the time until the last is free.
type Taken struct {
	Units int64 `json:"units"`
	Left  int64 `json:"left"`
}

// Taken is what a standalone node has used. For a bucket it has only the time until that is full.
func (w *Window) Taken(now int64) Taken {
	if !w.limiter.sliding() {
		return Taken{Left: w.limiter.bucket.Peek(now).Reset}
	}
	s := &w.limiter.slots
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy(now) == 0 {
		return Taken{}
	}
	return Taken{s.busy(now) / micro, min(s.uses.When(s.busy(now)), quota.FreeAt(now, s.window.Load())) - now}
}

// Occupy takes slots or tokens that an earlier process has used.
func (w *Window) Occupy(now int64, t Taken) {
	if !w.limiter.sliding() {
		w.limiter.bucket.Owe(now, min(t.Units, maxCost)*micro)
		return
	}
	s := &w.limiter.slots
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uses.Add(min(now+t.Left, quota.FreeAt(now, s.window.Load())), min(t.Units, maxCost)*micro)
}

// HandOver sends the requests of a renamed window, also those that wait, to the lease of its new
// name. With nil the lease serves them itself.
func (l *Lease) HandOver(to *Lease) {
	if to == nil {
		l.successor.Store(nil)
		return
	}
	l.successor.Store(NewBucketWindow(nil, to))
	l.queue.refuse(-1, 0, limit.Never, limit.Never)
}

// current is the window under its newest name.
func (w *Window) current() *Window {
	for w.lease != nil {
		next := w.lease.successor.Load()
		if next == nil {
			break
		}
		w = next
	}
	return w
}

// IsLocalBucket reports whether the window is a bucket of a node that is on its own.
func (w *Window) IsLocalBucket() bool { return w.limiter != nil && w.lease == nil }

// maxCost is more than any window has at once.
const maxCost = quota.MaxTotal + 1

// Take takes what a request costs, or nothing and says when to come back. It refuses while
// patient requests wait. Remaining is in whole units: of a bucket what this node has, of
// other windows what there is for all.
func (w *Window) Take(now, cost int64) (c Charge, d limit.Decision) {
	if cost = min(max(cost, 0), maxCost); cost > 0 {
		if w.current().queue().activity.use(now); w.pacer != nil {
			return w.pacer.take(now, cost)
		}
	}
	return w.take(now, cost)
}

func (w *Window) take(now, cost int64) (c Charge, d limit.Decision) {
	if w.period != nil {
		return w.period.take(now, cost)
	}
	arrived := w.pacer.queuePosition(now)
	w = w.current()
	s := w.limiter
	c, d = s.take(now, cost*micro)
	if w.lease != nil && s.sliding() {
		if d.Remaining += w.lease.spare.Load() / quota.Token; d.OK && cost*micro <= d.Remaining*quota.Token {
			d.RetryAfter = 0
		}
	}
	if !d.OK && (s.sliding() || s.queue.patient.Load() > 0) {
		d.Remaining, d.RetryAfter = 0, max(w.estimate(now, cost, Turn{Arrived: arrived}), 1)
	}
	return c, d
}

// Estimate is the time until the turn of a request, in nanoseconds;
// limit.Never if nothing says that it comes. When in doubt it is too short.
func (w *Window) Estimate(now, cost int64, t Turn) int64 {
	w.current().queue().activity.use(now)
	t.Arrived = w.pacer.queuePosition(t.Arrived)
	cost = min(max(cost, 0), maxCost)
	return max(w.estimate(now, cost, t), w.pacer.estimate(now, cost))
}

func (w *Window) estimate(now, cost int64, t Turn) int64 {
	if w.period != nil {
		return w.period.estimate(now, cost, t.Arrived)
	}
	w = w.current()
	if w.lease == nil {
		return w.limiter.untilTurn(now, cost*micro, t, func(cost, ahead int64) int64 {
			lacking, ahead := w.limiter.afterRefunds(cost, ahead)
			return w.limiter.estimate(now, lacking, ahead)
		})
	}
	w.lease.mu.Lock()
	defer w.lease.mu.Unlock()
	w.lease.expire(now)
	return w.lease.untilTurn(now, cost*micro, t)
}

// Queue lets a request wait that Take has refused by d. nil says that its turn cannot come in
// time: it is refused.
func (w *Window) Queue(now, cost int64, d limit.Decision, t Turn) *Ask {
	cost = min(max(cost, 0), maxCost)
	if w.pacer != nil {
		return w.pacer.enter(now, cost, d, t)
	}
	return w.enter(now, cost, d, t)
}

func (w *Window) enter(now, cost int64, d limit.Decision, t Turn) *Ask {
	switch {
	case w.period != nil:
		return w.period.Queue(now, cost, d, t)
	case w.lease != nil:
		return w.current().lease.Queue(now, cost*micro, d, t)
	case w.estimate(now, cost, t) > max(t.Deadline-now, 0):
		return nil
	}
	return w.limiter.queue.enter(now, cost*micro, d, t, max(t.Deadline, now), 0)
}

// Lease is that of a bucket in a cluster; else nil.
func (w *Window) Lease() *Lease { return w.lease }

// Status is the window at now, as far as this node knows it. Of a bucket only Level and Estimates are set.
func (w *Window) Status(now int64) PeriodStatus {
	if w.period != nil {
		return w.period.Status(now)
	}
	return PeriodStatus{Level: w.limiter.level(now) / micro, Estimates: w.limiter.inFlight() / micro}
}

// Left is the time until the window gives its whole limit anew, for somebody who was told at
// now that it is used up, in answer to a request that was sent at asked. 0 = it has no such
// boundary, or one has been meanwhile or a moment before, by a clock that differs.
func (w *Window) Left(now, asked int64) int64 {
	if w.period == nil {
		return 0
	}
	x := w.period.piece.Load()
	end := x.end.Load()
	if x.began != math.MinInt64 && asked < x.began+min(10*quota.Second, (end-x.began)/10) {
		return 0
	}
	left := max(end-now, 0)
	return left + left/quota.Drift // the node takes its own part to end early
}

// ResetSince reports whether a new period has begun after a time.
func (w *Window) ResetSince(then int64) bool {
	return w.period != nil && w.period.piece.Load().began > then
}

// Ended reports whether a refusal comes from hearing no leader rather than from having
// used the window up.
func (w *Window) Ended(now, cost int64) bool {
	if w.period != nil {
		return !w.period.Spent(now, cost) && !w.IsPaced() && !w.period.isContended(now)
	}
	w = w.current()
	return w.limiter.bucket.Ended(now) || w.lease.Stranded(now)
}

// OnItsShare reports whether the node has only its own part of the window, for want of a leader.
func (w *Window) OnItsShare(now int64) bool {
	if p := w.period; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.standby.hasBegun(now)
	}
	return w.lease != nil && w.lease.Status(now).Mode == Holding
}

// ExceedsShare reports whether a cost is more than the node's own part can ever hold, while it has only that.
func (w *Window) ExceedsShare(now, cost int64) bool {
	if w.lease == nil {
		return false
	}
	l := w.current().lease
	return l.Status(now).Mode != Leased && !l.sliding() && l.estimate(now, min(cost, maxCost)*micro, 0) >= limit.Never
}

// Stranded reports whether all tokens are with a leader that is not heard, and the node has no
// standby share. l may be nil.
func (l *Lease) Stranded(now int64) bool { return l.NeedsLeader(now) && l.Status(now).Mode != Leased }

// NeedsLeader reports whether all tokens are with the leader, and the node has no standby share. l
// may be nil.
func (l *Lease) NeedsLeader(now int64) bool {
	if l == nil {
		return false
	}
	s := l.Status(now)
	return s.Thin && s.Standby == 0
}

// Charge is what a request has taken from a window. The zero value is nothing.
type Charge struct {
	bucket *limit.Bucket // of one period: what is settled after its end changes no other
	slots  *slots        // in place of a bucket
	queue  *queue        // of those who may have what is given back
	pacer  *pacer        // whose credit or counts were charged; nil = none
	cost   int64
	free   int64 // when the slots are free again; 0 = the request is not written yet
}

// Cost is what the request has taken, in thousandths of a unit.
func (c *Charge) Cost() int64 { return c.cost }

// HasExpired reports whether the charge was taken from a period that is over.
func (c *Charge) HasExpired(now int64) bool {
	if c.bucket == nil {
		return false
	}
	p, isPeriod := c.queue.source.(*Period)
	return isPeriod && (c.bucket.Ended(now) || p.piece.Load().bucket != c.bucket)
}

// Written says that the request was written to the upstream. Slots of a sliding window stay
// taken until then, or until Settle, and for one window more.
func (c *Charge) Written(now int64) {
	if c.slots != nil {
		c.free = c.slots.settle(now, c.free, c.cost*micro, c.cost*micro, true)
	}
}

// Settle makes the request cost that much in the end. What it took too much is given
// back; what it took too little is owed, and paid by what the window gets next.
func (c *Charge) Settle(now, cost int64) {
	switch cost = min(max(cost, 0), maxCost); {
	case c.slots != nil:
		if c.free == 0 || cost != c.cost {
			c.free = c.slots.settle(now, c.free, c.cost*micro, cost*micro, false)
		}
	case c.bucket == nil:
		return
	case cost < c.cost:
		c.refund(now, (c.cost-cost)*micro)
	case cost > c.cost:
		c.bucket.Owe(now, (cost-c.cost)*micro)
	}
	if c.free == unsettled || c.IsOversized() {
		c.settleEstimate(now)
	} else if c.free == inFlight {
		c.endFlight(now)
	} else {
		c.settleInLimiter()
	}
	if c.pacer != nil && cost != c.cost {
		c.pacer.settle(now, c, c.cost-cost)
	}
	if cost != c.cost { // the request may have outlasted IdleAfter
		c.queue.activity.use(now)
	}
	if cost < c.cost {
		c.queue.wake()
	}
	c.cost = cost
}
