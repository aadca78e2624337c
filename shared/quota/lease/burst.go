package lease

import "apiproxy.internal/shared/quota"

// A burst at one node can exceed that node's share although the cluster has enough tokens. Such requests
// wait briefly while the leader collects the tokens.

// BurstWait bounds that wait for a request without max_wait. The tokens arrive within a few ticks.
const BurstWait = quota.Second / 4

// HasTokensElsewhere reports whether a request that this node's share has refused is part of a burst
// that the cluster can pay. The cost is in thousandths of a unit.
func (w *Window) HasTokensElsewhere(now, cost int64) bool {
	if w.lease == nil || w.pacer.is(paced) {
		return false
	}
	l := w.current().lease
	l.mu.Lock()
	defer l.mu.Unlock()
	// The leader has sent figures (Seq is not 0), and has been silent no longer than is normal for an idle node.
	hasLeader := l.last.Seq != 0 && l.silence(now) < quota.Fresh/4+unheard
	// If the leader has lacked tokens for a while, this is overload, and the other nodes need theirs themselves.
	isUsedUp := !l.isAmple() && now-l.ampleAt > 2*BurstWait
	if !hasLeader || isUsedUp {
		return false
	}
	// While requests queue, tokens are in transit and freeElsewhere is too low. Queue then decides.
	backlog, hasQueue := l.queue.backlog()
	return hasQueue || min(cost, maxCost)*micro+backlog <= l.freeElsewhere()+l.level(now)
}

// isAmple reports whether the leader has plenty to lend. It is false for a pooled limit (standby.go), where Lends
// means that stock is being recalled.
func (l *Lease) isAmple() bool { return l.last.Lends && !l.pooled() }
