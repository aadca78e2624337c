package lease

import (
	"runtime"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// This file says what a period has left. Requests read that without the period's lock.

// transfers is a sequence lock, which is odd while units move between the leader's pool and the
// node's bucket. The writer holds Period.mu. Readers spin, some with the queue's lock, so the writer
// must not use the queue or call available before end.
type transfers struct{ sequence atomic.Uint64 }

func (t *transfers) begin() { t.sequence.Add(1) }
func (t *transfers) end()   { t.sequence.Add(1) }

// available returns what the node can still get and what its bucket has, as of one moment.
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

// Spent reports whether the node cannot get that much any more before the next boundary.
func (p *Period) Spent(now, cost int64) bool {
	return p.isCurrent(now) && cost > p.obtainable(now)
}

// recoverable is the amount that a crash has left unaccounted, for as long as the provider's count may
// be about to free it: a request is in flight, or its count is on the way to the leader.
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
	before := p.estimates() // See levelAndEstimates.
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
	case d.OK && cost <= d.Remaining*1000: // the same again
	case p.needsReset(now, cost):
		d.RetryAfter = d.Reset
	case !d.OK, p.Spent(now, cost):
		d.RetryAfter = quota.Second
	}
	return d
}

// PeriodStatus is a part at one moment, in thousandths of a unit.
type PeriodStatus struct {
	Number  int64 // of the period; 0 = none is known
	Level   int64 // in hand
	Rest    int64 // what there is for the node beside, by the newest answer
	Left    int64 // nanoseconds until the boundary
	Foreign int64 // see quota.PeriodRecord
	// Estimates are what requests in flight at all nodes have taken and may give back.
	Estimates int64
	// Unsettled is what no request gets because crashed nodes may have spent it.
	Unsettled int64
}

// Status is the part at now. It changes nothing.
func (p *Period) Status(now int64) PeriodStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	return PeriodStatus{Number: x.number, Level: x.bucket.Level(now) / micro, Rest: p.elsewhere.Load(), Left: max(p.answered+p.answer.Left-now, x.end.Load()-now, 0), Foreign: p.answer.Foreign, Estimates: p.estimates(), Unsettled: p.answer.Unsettled}
}
