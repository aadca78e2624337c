package ledger

import "apiproxy.internal/shared/quota"

// IsAmple reports whether at least half of the limit is available and no silent node withholds a part,
// so that nodes need no prompt news of it.
func (l *Ledger) IsAmple() bool { return l.silent == 0 && l.Spare() >= l.capacity/2 }

// Omitted applies the report at nonce, which has omitted the limit because its entry is unchanged.
// The node has postponed its standby share for the response that was sent at stamp.
func (l *Ledger) Omitted(now int64, id string, nonce, stamp int64) {
	m := l.members[id]
	if m == nil || !m.live || nonce < m.nonce {
		return
	}
	m.heard = now
	m.nonce = nonce
	l.extendLoan(m, stamp)
}

// extendLoan keeps a standby share in the pool. The node has postponed it for the response that was
// sent at stamp.
func (l *Ledger) extendLoan(m *member, stamp int64) {
	if until := stamp + quota.StandbyAfter - quota.StandbyAfter/quota.Drift; m.lentUntil != 0 && until > m.lentUntil {
		l.setStandby(m, m.reclaimable, until, m.pooled)
	}
}
