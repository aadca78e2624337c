package ledger

import "apiproxy.internal/shared/quota"

// CloseUnused keeps a clean restart from emptying an unused limit: it ends the ledger, and returns the pool's
// tokens for the next leader's Takeover.Level. It returns 0 if a node has an account or holds a part, because nodes
// go on earning without a leader; also during a rename, and if this leader may be deposed.
func (l *Ledger) CloseUnused(now int64) int64 {
	l.accrue(now)
	inUse := l.live > 0 || l.guaranteed > 0 || l.held != quota.Holding{} || l.unknown != quota.Holding{}
	renamed := l.successor != nil || len(l.formers) > 0
	if inUse || renamed || !l.Leads(now) {
		return 0
	}
	l.closed = true
	return l.level
}
