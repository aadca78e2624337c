package lease

import "apiproxy.internal/shared/quota"

// When a provider throttles a request, it has fewer tokens for us than our bucket shows. The node then discards the
// surplus, including the tokens at the leader and at other nodes.

// drainTime is how long a node collects the tokens that are elsewhere in the cluster. That takes the
// leader two round trips.
const drainTime = quota.Second / 2

// drain is a debt in the node's bucket, which the leader pays with the cluster's tokens. Several nodes
// may drain the same tokens at once, so the unpaid rest is cancelled at the end.
type drain struct {
	debt  int64 // micro-tokens
	until int64
}

// Drain discards a bucket's tokens beyond keep, in thousandths of a unit, at this node and in the rest of the
// cluster. It does nothing to a sliding window.
func (w *Window) Drain(now, keep int64) {
	w = w.current()
	if w.limiter.sliding() {
		return
	}
	keep = min(keep, maxCost) * micro
	if w.lease != nil {
		w.lease.drainCluster(now, keep)
	} else if excess := w.limiter.level(now) - keep; excess > 0 {
		w.limiter.bucket.Owe(now, excess)
	}
}

func (l *Lease) drainCluster(now, keep int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	excess := l.bucket.Balance(now) - keep
	if now-l.renewed < quota.Fresh {
		earnedSince, _ := quota.Earned(l.last.Pace, now-l.renewed, 0)
		excess += l.freeElsewhere() + earnedSince
	}
	if excess <= 0 {
		return
	}
	l.bucket.Owe(now, excess)
	l.drain = drain{debt: l.drain.debt + excess, until: now + drainTime}
}

func (l *Lease) endDrain(now int64) {
	if l.drain.debt == 0 || now < l.drain.until {
		return
	}
	if unpaid := min(-l.bucket.Balance(now), l.drain.debt); unpaid > 0 {
		l.bucket.RefundAmount(unpaid)
	}
	l.drain = drain{}
}
