package period

import "apiproxy.internal/shared/quota"

// setUser records whether a node uses the window, which means that it reports and has requests for
// it.
func (l *Ledger) setUser(a *account, uses bool) {
	if uses && !a.user {
		l.users++
	} else if !uses && a.user {
		l.users--
	}
	a.user = uses
	a.asleep = a.asleep && !uses
}

// IsIdle reports whether the window belongs to a budget and no node uses it.
func (l *Ledger) IsIdle() bool { return l.params.Sparse && l.users == 0 }

// isBlank reports whether an idle window has never been used, and needs no record.
func (l *Ledger) isBlank() bool {
	return l.IsIdle() && !l.retired && l.unstored && l.writing.count == 0 && l.used() == 0
}

// Dismiss reports whether the node may leave the window out of its reports, because it has no
// requests for it and holds neither units nor a promise. Call it after Report.
func (l *Ledger) Dismiss(node string, r quota.PeriodReport) bool {
	a := l.accounts[node]
	if !r.Idle || !l.open || a == nil || a.has > 0 || a.granted != a.received {
		return false
	}
	if share := a.share; share != nil && r.Standby != nil {
		promised := maxPromise(maxPromise(share.stored, share.writing), maxPromise(share.unrecorded, share.sent))
		if maxPromise(promised, r.Standby.Promise) != (quota.Promise{}) || r.Standby.Drawn > r.Standby.Counted {
			return false
		}
	}
	a.asleep = true
	return true
}
