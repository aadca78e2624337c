package ledger

import "apiproxy.internal/shared/quota"

// To save the leader work, a node leaves unused limits out of its reports. But a limit's entry is what
// renews the loan of the node's standby share (see standby.go), so the pool would lose that share within a
// second. A report that omits the limit therefore renews the loan too.

// IsAmple reports whether at least half of the limit is available, and no node that fell silent under this
// leader holds a part. Only then may nodes omit it.
func (l *Ledger) IsAmple() bool { return l.silent == 0 && l.Spare() >= l.capacity/2 }

// Omitted applies a report that omits the limit. nonce is the report's send time, and stamp the send time
// of the last response that it acknowledges.
func (l *Ledger) Omitted(now int64, id string, nonce, stamp int64) {
	m := l.members[id]
	if m == nil || !m.live || nonce < m.nonce {
		return
	}
	m.heard = now
	m.nonce = nonce
	l.extendLoan(m, stamp)
}

// extendLoan keeps a standby share in the pool until a second after stamp, less clock drift. It does not
// revive a loan that has ended, because the node may be using its share by now.
func (l *Ledger) extendLoan(m *member, stamp int64) {
	if until := stamp + quota.StandbyAfter - quota.StandbyAfter/quota.Drift; m.lentUntil != 0 && until > m.lentUntil {
		l.setStandby(m, m.reclaimable, until, m.pooled)
	}
}
