package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// setUser records whether a node uses the window, which means that it reports and has requests for
// it.
func (l *Ledger) setUser(a *account, uses bool) {
	change := 0
	if uses && !a.user {
		change = 1
	} else if !uses && a.user {
		change = -1
	}
	l.users += change
	if a.older {
		l.olderUsers += change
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

// UnreportedNodes lists the nodes that have a promise in the record, and whose current process has not
// reported this window. incarnation returns the number of a node's current process.
func (l *Ledger) UnreportedNodes(incarnation func(node string) uint64) (nodes []string) {
	for _, share := range l.standby.shares {
		if share.stored == (quota.Promise{}) && share.released == 0 {
			continue
		}
		a := l.accounts[share.node]
		if a == nil || a.incarnation != incarnation(share.node) {
			nodes = append(nodes, share.node)
		}
	}
	return nodes
}

// Unpromised is what nodes without a promise may take their idle shares from. It is zero if the
// window is not to be served without a leader.
func (l *Ledger) Unpromised(now time.Time) quota.IdlePeriod {
	if l.retired || l.params.Standby == 0 {
		return quota.IdlePeriod{}
	}
	l.advance(now)
	promised := l.standby.promiseTotals
	promised.add(l.carried.standby, false)
	terms := l.terms(quota.Promise{
		Ceiling: max(l.rest()+l.period.Spare-promised.withheld, 0),
		Next:    max(l.params.Limit-promised.withheldNext, 0),
		Hold:    l.promiseHold(),
	})
	terms.Step = min(l.batch(1), mostPiece)
	return quota.IdlePeriod{Terms: *terms, Number: l.period.Number, End: l.period.End.UnixNano()}
}
