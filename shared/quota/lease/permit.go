package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// A request is oversized if its estimate exceeds the rest of a period. It may exceed the limit, so only
// one such request in the cluster runs at a time: the one with the leader's permit
// (shared/quota/period/permit.go). It waits in the period's queue, and asks for units once the node has the
// permit.

type permitState uint8

const (
	permitUnwanted permitState = iota
	permitWanted
	permitGranted
	permitInUse
)

// permit is the state of the node's newest request for the permit. The queue's lock guards it.
type permit struct {
	number uint64
	state  permitState
}

func (p *permit) isUsable() bool { return p.state == permitGranted }

// RefuseOversized takes the place of Take for an oversized request, which always has to queue.
func (w *Window) RefuseOversized(now, cost int64) limit.Decision {
	return w.period.describe(now, cost, w.period.piece.Load().bucket.Refuse(now, cost*micro))
}

// IsOversized reports whether the charge was taken with Turn.Oversized, and is not settled.
func (c *Charge) IsOversized() bool { return c.free == oversized }

// reportPermit applies for the permit while an oversized request waits, and releases it otherwise. It returns the
// number of the application for the next report, or 0, and whether the permit is granted.
func (q *queue) reportPermit() (number uint64, granted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := &q.permit
	switch {
	case p.state == permitInUse:
	case q.oversized == 0:
		p.state = permitUnwanted
		return 0, false
	case p.state == permitUnwanted:
		p.state = permitWanted
		p.number++
	}
	return p.number, p.state != permitWanted
}

// applyPermit applies a response of the leader, and reports whether a request can now ask for units.
func (q *queue) applyPermit(a quota.PeriodAnswer) (opened bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := &q.permit
	wasUsable := p.isUsable()
	if p.state == permitWanted && a.Permit == p.number {
		p.state = permitGranted
	}
	opened = !wasUsable && p.isUsable() && q.oversized > 0
	q.news = q.news || opened
	return opened
}

// returnPermit releases the permit after an oversized request is settled.
func (p *Period) returnPermit() {
	p.queue.mu.Lock()
	p.queue.permit.state = permitUnwanted
	p.queue.mu.Unlock()
	p.mustReport.Store(true)
	p.signal()
}
