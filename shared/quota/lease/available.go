package lease

import (
	"runtime"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// The unspent units of a period are partly in the node's bucket (Period.piece), and partly at the leader
// or other nodes (Period.elsewhere). This file adds them up without the period's lock, to decide whether
// a request has to wait for the reset. Amounts are thousandths of a unit.

// transfers is a sequence lock. Its counter is odd while units move between Period.elsewhere and the node's bucket.
// The writer holds Period.mu. Readers spin, some with the queue's lock, so the writer must not use the queue or
// call available before it calls end.
type transfers struct{ sequence atomic.Uint64 }

func (t *transfers) begin() { t.sequence.Add(1) }
func (t *transfers) end()   { t.sequence.Add(1) }

// available returns the units that the node can still get and its bucket's balance, as of one moment.
// Separate reads could miss units in transfer, and refuse a request until the period ends.
func (p *Period) available(now int64) (elsewhere, balance int64) {
	for {
		sequence := p.transfers.sequence.Load()
		elsewhere = p.elsewhere.Load()
		balance = p.piece.Load().bucket.Balance(now) / micro
		if sequence%2 == 0 && sequence == p.transfers.sequence.Load() {
			return elsewhere, balance
		}
		runtime.Gosched()
	}
}

// isCurrent reports whether the node's figures are recent enough to refuse a request.
func (p *Period) isCurrent(now int64) bool {
	return now < p.piece.Load().end.Load() && !p.outdated.Load()
}

// obtainable is the most that a request can get in this period without a refund.
func (p *Period) obtainable(now int64) int64 {
	elsewhere, balance := p.available(now)
	return elsewhere + max(balance, 0)
}

// Spent reports whether the node cannot get cost units before the period resets.
func (p *Period) Spent(now, cost int64) bool {
	return p.isCurrent(now) && cost > p.obtainable(now)
}

// recoverable returns the units that are withheld after a crash, if the provider's usage counter may soon free
// them: a request is in flight, or a response has just brought a counter. Otherwise it returns 0.
func (p *Period) recoverable(now int64) int64 {
	x := p.piece.Load()
	if x.inFlight.Load() == 0 && now >= p.listens.Load() {
		return 0
	}
	return x.withheld.Load()
}

// needsReset reports whether the cost cannot be paid before the next boundary, even if all
// estimates are refunded and all recoverable units are freed.
func (p *Period) needsReset(now, cost int64) bool {
	if !p.isCurrent(now) {
		return false
	}
	before := p.estimates() // Read them before and after the units; see levelAndEstimates.
	units := p.obtainable(now)
	return cost > units+max(before, p.estimates())+p.recoverable(now)
}

// describe turns the decision of the node's bucket into one for the whole window.
func (p *Period) describe(now, cost int64, d limit.Decision) limit.Decision {
	x := p.piece.Load()
	left := max(x.end.Load()-now, 0)
	elsewhere, balance := p.available(now)
	d.Remaining = max(elsewhere+balance, 0) / 1000
	d.Reset, d.RetryAfter = left+left/quota.Drift, 0
	switch {
	case d.OK && cost <= d.Remaining*1000: // A second request of this cost would pass too.
	case p.needsReset(now, cost):
		d.RetryAfter = d.Reset
	case !d.OK, p.Spent(now, cost):
		d.RetryAfter = quota.Second
	}
	return d
}

// PeriodStatus is the node's view of a period, in thousandths of a unit.
type PeriodStatus struct {
	Number  int64 // of the period; 0 = none is known
	Level   int64 // in the node's bucket
	Rest    int64 // available elsewhere, by the leader's newest response
	Left    int64 // nanoseconds until the boundary
	Foreign int64 // used by others than this cluster
	// Estimates is the sum of the estimated costs in flight at all nodes, which may be refunded.
	Estimates int64
	// Unsettled is withheld from requests, because crashed nodes may have spent it.
	Unsettled int64
}

// Status returns the state at now. It changes nothing.
func (p *Period) Status(now int64) PeriodStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	return PeriodStatus{Number: x.number, Level: x.bucket.Level(now) / micro, Rest: p.elsewhere.Load(), Left: max(p.answered+p.answer.Left-now, x.end.Load()-now, 0), Foreign: p.answer.Foreign, Estimates: p.estimates(), Unsettled: p.answer.Unsettled}
}
