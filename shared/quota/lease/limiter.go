package lease

import (
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// limiter admits requests from what this node has of a token bucket or of a sliding window.
// Periods use Period instead. Amounts are micro-tokens. It is safe for concurrent use.
//
// Requests take either from bucket or from slots, as sliding says. A new configuration can change
// which of the two is in use.
type limiter struct {
	// bucket holds the tokens. It also counts the refusals of a sliding window.
	bucket *limit.Bucket
	// slots holds the node's part of a sliding window.
	slots slots
	queue queue
	// estimated is true if costs are estimates. borrows is true while all tokens come from the leader's
	// pool. refundedToPool is the sum of the refunds to that pool; see Charge.refund.
	estimated, borrows atomic.Bool
	refundedToPool     atomic.Int64
	// estimates and theirEstimates are the estimated costs in flight, here and at other nodes.
	estimates, theirEstimates atomic.Int64
}

func (l *limiter) sliding() bool { return l.slots.window.Load() > 0 }

// take charges a new request. It refuses while other requests wait for their turn, so that the new
// one cannot overtake them.
func (l *limiter) take(now, cost int64) (Charge, limit.Decision) {
	if cost > 0 && l.queue.patient.Load() > 0 {
		return Charge{}, l.bucket.Refuse(now, cost)
	}
	return l.grant(now, cost)
}

// grant charges a request without regard to the queue.
func (l *limiter) grant(now, cost int64) (Charge, limit.Decision) {
	c := Charge{queue: &l.queue, cost: cost / micro}
	var d limit.Decision
	if !l.sliding() {
		c.bucket, d = l.bucket, l.bucket.TakeAmount(now, cost)
	} else {
		c.slots, d = &l.slots, l.slots.take(now, cost)
		if !d.OK {
			l.bucket.Refuse(now, cost)
		}
	}
	if !d.OK {
		return Charge{}, d
	}
	if l.estimated.Load() {
		l.estimates.Add(cost)
	}
	return c, d
}

func (l *limiter) level(now int64) int64 {
	if l.sliding() {
		return max(l.slots.level(now), 0)
	}
	return l.bucket.Level(now)
}

func (l *limiter) due(now, cost int64) int64 { return l.estimate(now, cost, 0) }

// estimate is the time until the limiter can pay for a request and for those ahead of it.
func (l *limiter) estimate(now, cost, ahead int64) int64 {
	switch {
	case !l.sliding():
		return l.bucket.Due(now, cost, ahead)
	case !l.slots.fits(now, cost):
		return limit.Never
	}
	return l.slots.due(now, cost+ahead)
}

// untilTurn estimates a new request's wait in the queue. Priorities and the parts of batches jump the queue, so
// queued requests may time out unserved. None stays beyond the queue's last deadline, so the time that they would
// need after it is deducted.
func (l *limiter) untilTurn(now, cost int64, t Turn, estimate func(cost, ahead int64) int64) int64 {
	ahead := min(l.queue.ahead(t.Arrived), quota.MaxCapacity)
	wait := estimate(cost, ahead)
	hasDeadlines := l.queue.patient.Load() > 0
	// The slots of a sliding window become free no sooner if the queue is empty.
	if !hasDeadlines || wait >= limit.Never || l.sliding() {
		return wait
	}
	beyondDeadlines := estimate(0, ahead) - max(l.queue.lastDeadline.Load()-now, 0)
	if beyondDeadlines <= 0 {
		return wait
	}
	withEmptyQueue := estimate(cost, 0) // Even that takes time if the bucket is in debt.
	return min(wait, max(wait-beyondDeadlines, withEmptyQueue))
}

// withdraw removes the free tokens or slots beyond keep, and returns how many it removed.
func (l *limiter) withdraw(now, keep int64) int64 {
	if l.sliding() {
		return l.slots.withdraw(now, keep)
	}
	return l.bucket.Withdraw(now, keep)
}

// counts returns the micro-tokens that were taken and not refunded, and the number of refused
// requests.
func (l *limiter) counts(now int64) (taken int64, refused uint64) {
	taken, refused = l.bucket.Counts()
	_, _, used := l.slots.state(now)
	return taken + used - l.refundedToPool.Load(), refused
}
