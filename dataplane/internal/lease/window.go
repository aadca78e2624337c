package lease

import (
	"math"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// Window is one window of an account at a provider, as requests take from it: a bucket of
// units, or the total of a period. Costs are in thousandths of a unit. All methods may be
// called at the same time.
type Window struct {
	bucket *limit.Bucket // nil for a period
	lease  *Lease        // of the bucket; nil when the node is on its own
	period *Period
}

// NewBucketWindow is a window that is a bucket. l is its lease in a cluster, else nil.
func NewBucketWindow(b *limit.Bucket, l *Lease) *Window { return &Window{bucket: b, lease: l} }

// NewPeriodWindow is a window whose total begins anew at each boundary.
func NewPeriodWindow(p *Period) *Window { return &Window{period: p} }

// IsLocalBucket reports whether the window is a bucket of a node that is on its own.
func (w *Window) IsLocalBucket() bool { return w.bucket != nil && w.lease == nil }

// maxCost is more than any window has at once.
const maxCost = quota.MaxTotal + 1

// Take takes what a request costs, or nothing and says when to come back. Remaining is in
// whole units: of a bucket what this node has, of a period what there is for all.
func (w *Window) Take(now, cost int64) (Charge, limit.Decision) {
	cost = min(max(cost, 0), maxCost)
	b, d := w.bucket, limit.Decision{}
	if w.period != nil {
		b, d = w.period.take(now, cost)
	} else {
		d = b.TakeAmount(now, cost*micro)
	}
	if !d.OK {
		return Charge{}, d
	}
	return Charge{b, cost}, d
}

// Ask lets a request wait that Take has refused by d. nil says that there is no use in
// waiting: it is refused.
func (w *Window) Ask(now, cost int64, d limit.Decision) *Ask {
	cost = min(max(cost, 0), maxCost)
	switch {
	case w.period != nil:
		return w.period.Ask(now, cost, d)
	case w.lease != nil:
		return w.lease.Ask(now, cost*micro, d)
	}
	return nil
}

// Lease is that of a bucket in a cluster; else nil.
func (w *Window) Lease() *Lease { return w.lease }

// Status is the window at now, as far as this node knows it. Of a bucket only Level is set.
func (w *Window) Status(now int64) PeriodStatus {
	if w.period != nil {
		return w.period.Status(now)
	}
	return PeriodStatus{Level: w.bucket.Level(now) / micro}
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
		return !w.period.Spent(now, cost)
	}
	return w.bucket.Ended(now) || w.lease.Stranded(now)
}

// Stranded reports whether all tokens are with a leader that is not heard. l may be nil.
func (l *Lease) Stranded(now int64) bool {
	if l == nil {
		return false
	}
	s := l.Status(now)
	return s.Thin && s.Mode != Leased
}

// Charge is what a request has taken from a window. The zero value is nothing.
type Charge struct {
	bucket *limit.Bucket // of one period: what is settled after its end changes no other
	cost   int64
}

// Settle makes the request cost that much in the end. What it took too much is given
// back; what it took too little is owed, and paid by what the window gets next.
func (c *Charge) Settle(now, cost int64) {
	if c.bucket == nil {
		return
	}
	switch cost = min(max(cost, 0), maxCost); {
	case cost < c.cost:
		c.bucket.RefundAmount((c.cost - cost) * micro)
	case cost > c.cost:
		c.bucket.Owe(now, (cost-c.cost)*micro)
	}
	c.cost = cost
}
