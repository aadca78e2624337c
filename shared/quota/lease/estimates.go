package lease

import "apiproxy.internal/shared/quota"

// Some requests reserve an estimate of their cost, and get most of it refunded when they are settled. A
// window that only looks spent because of estimates must not refuse for long, so the estimates of
// requests in flight are counted separately.

// ExpectRefunds says that costs are estimates. A period then does not count as spent if refunds
// could still pay for a request, and a lease sends refunds back to the leader's pool.
func (w *Window) ExpectRefunds() {
	p := w.period
	if p == nil {
		w.limiter.estimated.Store(true)
		return
	}
	p.queue.refunds.Store(true)
}

// Unused returns the units that a period has left if all estimates in flight are refunded. known is
// false if the node has to ask the leader first.
func (w *Window) Unused(now int64) (amount int64, known, hasLeader bool) {
	p := w.period
	p.queue.activity.use(now)
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	before := p.estimates() // Read them before and after the balance; see levelAndEstimates.
	balance := x.bucket.Balance(now) / micro
	amount = p.elsewhere.Load() - p.answer.Deficit + balance + max(before, p.estimates())
	known = now < x.end.Load() && !p.outdated.Load()
	hasLeader = p.alone || (now-max(p.answered, p.expected) < quota.Fresh && !p.standby.hasBegun(now))
	return amount, known, hasLeader
}

// unsettled is a value of Charge.free that marks the charge as an estimate in a period. A separate
// field would make Charge larger, and that would double the stack size of each connection.
const unsettled = -1

// oversized replaces unsettled if the estimate exceeds the rest of the period; see permit.go.
const oversized = -2

// ReduceEstimate lowers the charge of an oversized request to cost. It changes no other charge, because
// only the permit allows a request to reserve less than its estimate.
func (c *Charge) ReduceEstimate(now, cost int64) {
	if !c.IsOversized() || c.cost <= cost {
		return
	}
	surplus := *c
	surplus.free = unsettled
	surplus.cost -= cost
	c.cost = cost
	surplus.Settle(now, 0)
}

func (c *Charge) settleEstimate(now int64) {
	p, _ := c.queue.source.(*Period)
	if c.IsOversized() {
		defer p.returnPermit()
	}
	c.free = 0
	x := p.piece.Load()
	if x.bucket != c.bucket { // Its period is over.
		return
	}
	x.estimates.Add(-c.cost)
	balance := x.bucket.Balance(now) / micro
	if balance < 0 || balance > p.keep.Load() { // Requests at other nodes may be waiting for the refund.
		p.mustReport.Store(true)
		p.signal()
	}
}

// refund gives micro-tokens back to the charge's bucket. A node that borrows from the leader's pool returns the
// capacity of spent tokens long before their request ends. So the tokens that no longer fit go to the pool, and so
// does the whole refund of an estimate.
func (c *Charge) refund(now, amount int64) {
	l, isLimiter := c.queue.source.(*limiter)
	if !isLimiter || !l.borrows.Load() {
		c.bucket.RefundAmount(amount)
		return
	}
	if !l.estimated.Load() {
		kept := min(amount, c.bucket.Room(now))
		c.bucket.RefundAmount(kept)
		amount -= kept
	}
	if amount > 0 {
		l.refundedToPool.Add(amount)
		c.bucket.SignalLowWater()
	}
}

// allRefunds is the sum of the micro-tokens that the lease has refunded to the leader so far.
func (l *Lease) allRefunds() uint64 { return l.refunded + uint64(l.refundedToPool.Load()) }

// settleInLimiter takes a charge out of the estimates in flight.
func (c *Charge) settleInLimiter() {
	l, isLimiter := c.queue.source.(*limiter)
	if isLimiter && l.estimated.Load() && l.estimates.Add(-c.cost*micro) < 0 {
		l.estimates.Store(0) // The charge predates ExpectRefunds, and was never counted.
	}
}

// inFlight is the sum of the estimates in flight at all nodes, in micro-tokens.
func (l *limiter) inFlight() int64 { return l.estimates.Load() + l.theirEstimates.Load() }

// afterRefunds assumes the best case for a request, because a refusal must not rest on an estimate. If estimates
// are in flight, it deducts all of them from the cost, and ignores the requests queued ahead.
func (l *limiter) afterRefunds(cost, ahead int64) (lacking, stillAhead int64) {
	refunds := l.inFlight()
	if refunds == 0 {
		return cost, ahead
	}
	return max(cost-refunds, 0), 0
}

// estimates is the sum of the estimates in flight at all nodes.
func (p *Period) estimates() int64 { return p.theirEstimates.Load() + p.piece.Load().estimates.Load() }

// levelAndEstimates reads the estimates before and after the bucket's level, so that no units in
// transfer are missed. A request counts its estimate from before it takes the units until after the
// refund.
func (p *Period) levelAndEstimates(now int64) (level, estimates int64) {
	before := p.estimates()
	level = p.piece.Load().bucket.Level(now)
	return level, max(before, p.estimates())
}

// refundTransit is how long even a request without a deadline waits for a refund at another node. The
// caller may have received the earlier response before its refund has reached the leader.
const refundTransit = 4 * quota.Delay

// cannotGetSoon reports whether a request without a deadline is refused at once. In a cluster it may wait briefly
// for refunds; see refundTransit.
func (p *Period) cannotGetSoon(now, cost int64) bool {
	if p.alone {
		return p.Spent(now, cost)
	}
	return p.needsReset(now, cost)
}
