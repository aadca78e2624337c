package lease

// A period counts the estimates of requests in flight apart, as most of them come back.

// ExpectRefunds says that costs are estimates. A period that only they exhaust is not spent.
func (w *Window) ExpectRefunds() {
	if p := w.period; p != nil && !p.queue.refunds.Load() {
		p.queue.refunds.Store(true)
	}
}

// unsettled as Charge.free marks an estimate in a period. A field of its own would double the stack
// of each connection.
const unsettled = -1

func (c *Charge) settleEstimate() {
	if x := c.queue.source.(*Period).piece.Load(); x.bucket == c.bucket { // else its period is over
		x.estimates.Add(-c.cost)
	}
	c.free = 0
}

// estimates is what requests in flight at all nodes may give back.
func (p *Period) estimates() int64 { return p.theirEstimates.Load() + p.piece.Load().estimates.Load() }

// needsReset is Spent even if all estimates are refunded.
func (p *Period) needsReset(now, cost int64) bool { return p.Spent(now, cost-p.estimates()) }
