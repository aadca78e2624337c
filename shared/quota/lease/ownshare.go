package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// A node without a leader has only its own share of each limit. This file finds out why that share
// refuses a request, and when the caller should retry.

// Shortage is why a node without a leader cannot pay for a request from its own share.
type Shortage uint8

// The shortages. Only ShareUsedUp can end before a leader returns.
const (
	NoShortage    Shortage = iota // The share is not the reason.
	NoShare                       // The node has no share, or the share has expired.
	ShareTooSmall                 // The request costs more than the whole share.
	ShareUsedUp                   // The share refills, or the next period brings a new one.
	ShareEnded                    // The share of a period is used up, and later periods have none.
)

// Shortage explains a refusal at a node that has no leader. For ShareUsedUp, wait estimates when the share can
// pay. Otherwise nobody knows when a leader returns, and wait only says when to try again.
func (w *Window) Shortage(now, cost int64) (shortage Shortage, wait int64) {
	cost = min(max(cost, 0), maxCost)
	switch {
	case w.period != nil:
		return w.period.shortage(now, cost)
	case w.lease != nil:
		return w.current().lease.shortage(now, cost*micro)
	}
	return NoShortage, quota.Second
}

func (l *Lease) shortage(now, cost int64) (Shortage, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(now)
	capacity := l.held.Capacity
	if l.pooled() { // Only its standby share is left; see standby.go.
		capacity = l.last.Standby
	}
	switch {
	case l.last.Every == limit.Never: // The limit is 0.
		return NoShortage, quota.Second
	case capacity == 0:
		return NoShare, quota.Second
	case cost > capacity:
		return ShareTooSmall, quota.Second
	}
	lacking, ahead := l.afterRefunds(cost, min(l.queue.ahead(now), quota.MaxCapacity))
	wait := l.estimate(now, lacking, ahead)
	// The standby share is still on loan to the pool. The node takes it back within this time.
	if wait == limit.Never {
		wait = quota.StandbyAfter
	}
	return ShareUsedUp, wait
}

func (p *Period) shortage(now, cost int64) (Shortage, int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	part, promise := p.piece.Load(), &p.standby.promise
	ahead := p.queue.ahead(now) / micro
	wait := p.standbyWaitTime(now, cost, ahead)
	switch {
	case wait == 0:
		return NoShortage, quota.Second
	case p.standbyWaitTime(now, cost-part.estimates.Load(), ahead) == 0: // Requests in flight may refund enough.
		return ShareUsedUp, quota.Second
	case wait < limit.Never:
		return ShareUsedUp, wait
	case promise.Ceiling == 0, now >= min(promise.Until, part.end.Load()):
		return NoShare, quota.Second
	case cost > promise.Ceiling:
		return ShareTooSmall, quota.Second
	}
	return ShareEnded, failoverTime
}
