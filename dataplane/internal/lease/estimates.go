package lease

// Some requests take an estimate of their cost, and get most of it back when they are settled. A
// Period therefore counts the estimates of requests in flight separately.

// ExpectRefunds says that costs are estimates. A period then does not count as spent if refunds
// could still pay for a request.
func (w *Window) ExpectRefunds() {
	if p := w.period; p != nil && !p.queue.refunds.Load() {
		p.queue.refunds.Store(true)
	}
}

// unsettled is a value of Charge.free that marks the charge as an estimate in a period. A separate
// field would make Charge larger, and that would double the stack size of each connection.
const unsettled = -1

func (c *Charge) settleEstimate() {
	if x := c.queue.source.(*Period).piece.Load(); x.bucket == c.bucket { // Otherwise its period is over.
		x.estimates.Add(-c.cost)
	}
	c.free = 0
}

// estimates is what requests in flight at all nodes may give back.
func (p *Period) estimates() int64 { return p.theirEstimates.Load() + p.piece.Load().estimates.Load() }

// needsReset reports whether the cost cannot be paid before the next boundary, even if all
// estimates are refunded.
func (p *Period) needsReset(now, cost int64) bool {
	level, estimates := p.levelAndEstimates(now)
	return p.exceeds(now, cost-estimates, level)
}

// levelAndEstimates misses no units that move between the bucket and a request meanwhile. A request
// counts its estimate before it takes it, and until after its refund.
func (p *Period) levelAndEstimates(now int64) (level, estimates int64) {
	before := p.estimates()
	level = p.piece.Load().bucket.Level(now)
	return level, max(before, p.estimates())
}
