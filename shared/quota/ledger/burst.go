package ledger

import "apiproxy.internal/shared/quota"

// With ordinary shares, each node keeps some tokens in case the leader is lost. A burst at one node would
// then have to wait although the other nodes have tokens. So the limit briefly counts as thin (too small to
// divide), which lets the leader recall all tokens to its pool. See standby.go.

// burstSpan tells a burst from overload: a queue is a burst if the bucket was at least half full (IsAmple)
// this recently. Overload keeps its ordinary shares, because a thin limit would cost a message for each
// request. burstSpan is also how long a burst makes the limit thin.
const burstSpan = quota.Second / 2

// noteBurst treats the limit as thin while a burst needs more tokens than the pool has.
func (l *Ledger) noteBurst(now int64) {
	if l.IsAmple() {
		l.burstEnd = now + burstSpan
	}
	unpaid := l.queued.backlog - l.underway // the queued requests' cost, less grants in transit
	if now < l.burstEnd && unpaid > l.level && !l.isPooled() {
		l.thinUntil = now + burstSpan
	}
}
