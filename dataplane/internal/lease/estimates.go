package lease

import "apiproxy.internal/shared/quota"

// Some requests take an estimate of their cost, and get most of it back when they are settled. A
// Period therefore counts the estimates of requests in flight separately.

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

// Unused is what a period has left if all estimates in flight are refunded. known is false if the
// node has to ask the leader first. led says that a leader responds.
func (w *Window) Unused(now int64) (amount int64, known, led bool) {
	p := w.period
	p.queue.activity.use(now)
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	before := p.estimates() // See levelAndEstimates.
	balance := x.bucket.Balance(now) / micro
	amount = p.elsewhere.Load() - p.answer.Deficit + balance + max(before, p.estimates())
	known = now < x.end.Load() && !p.outdated.Load()
	led = p.alone || (now-max(p.answered, p.expected) < quota.Fresh && !p.standby.hasBegun(now))
	return amount, known, led
}

// unsettled is a value of Charge.free that marks the charge as an estimate in a period. A separate
// field would make Charge larger, and that would double the stack size of each connection.
const unsettled = -1

// oversized is unsettled for a charge that also holds the permit.
const oversized = -2

// ReduceEstimate refunds what an oversized request has taken beyond cost. It changes no other
// charge, because only the permit allows a request to hold less than its estimate.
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
	if balance < 0 || balance > p.keep.Load() { // Requests at other nodes may be waiting for this.
		p.mustReport.Store(true)
		p.signal()
	}
}

// refund gives micro-tokens back to the charge's bucket. A node returns the capacity of borrowed
// tokens long before their request ends, so what the bucket has no room for goes to the leader
// instead. So does the whole refund of an estimate.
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
		l.estimates.Store(0) // The charge is from before costs were estimates.
	}
}

// inFlight is what requests at all nodes may give back, in micro-tokens.
func (l *limiter) inFlight() int64 { return l.estimates.Load() + l.theirEstimates.Load() }

// afterRefunds is what a request and those ahead of it lack if all estimates are refunded. A wait
// is computed from that, because a refusal must not rest on an estimate.
func (l *limiter) afterRefunds(cost, ahead int64) (lacking, stillAhead int64) {
	refunds := l.inFlight()
	if refunds == 0 {
		return cost, ahead
	}
	return max(cost-refunds, 0), 0
}

// estimates is what requests in flight at all nodes may give back.
func (p *Period) estimates() int64 { return p.theirEstimates.Load() + p.piece.Load().estimates.Load() }

// levelAndEstimates misses no units that move between the bucket and a request meanwhile. A request
// counts its estimate before it takes it, and until after its refund.
func (p *Period) levelAndEstimates(now int64) (level, estimates int64) {
	before := p.estimates()
	level = p.piece.Load().bucket.Level(now)
	return level, max(before, p.estimates())
}

// refundTransit is how long even a request without a deadline waits for a refund at another node.
// Its caller may have seen the end of that response before the leader has heard of it.
const refundTransit = 4 * quota.Delay

// cannotGetSoon reports whether a request without a deadline has no reason to ask the leader.
func (p *Period) cannotGetSoon(now, cost int64) bool {
	if p.alone {
		return p.Spent(now, cost)
	}
	return p.needsReset(now, cost)
}
