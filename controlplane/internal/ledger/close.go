package ledger

import "apiproxy.internal/shared/quota"

// CloseUnused ends the ledger if no node holds any part of the limit, and returns the pool's tokens
// for the next leader's Takeover.Level. It returns 0 if the limit is in use: nodes then go on
// earning without a leader, so the next pool has to begin empty.
func (l *Ledger) CloseUnused(now int64) int64 {
	l.accrue(now)
	held := l.live > 0 || l.guaranteed > 0 || l.held != quota.Holding{} || l.unknown != quota.Holding{}
	renamed := l.successor != nil || len(l.formers) > 0
	if held || renamed || !l.Leads(now) {
		return 0
	}
	l.closed = true
	return l.level
}
