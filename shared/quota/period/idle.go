package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Most callers' budgets are idle, and must cost neither messages nor writes. So a node returns all units
// of an idle window, and omits it from its reports. A "promise" is a node's standby share; see
// standby.go.

func (l *Ledger) setActive(a *account, isActive bool) {
	if isActive == (a.activity == active) {
		return
	}
	change, next := -1, idle
	if isActive {
		change, next = 1, active
	}
	a.activity = next
	l.users += change
}

// IsIdle reports whether the window belongs to a budget and no node uses it.
func (l *Ledger) IsIdle() bool { return l.params.Sparse && l.users == 0 }

// isBlank reports whether an idle window has never been used, and needs no record.
func (l *Ledger) isBlank() bool {
	return l.IsIdle() && !l.retired && l.unstored && !l.units.HasBegunWriting() && l.used() == 0
}

// Dismiss reports whether the node may leave the window out of its reports, because it has no requests for it and
// holds neither units nor a promise. If so, it marks the node as omitted. Call it after Report.
func (l *Ledger) Dismiss(node string, r quota.PeriodReport) bool {
	a := l.accounts[node]
	if !r.Idle || !l.open || a == nil || a.has > 0 || a.granted != a.received {
		return false
	}
	if a.share != nil && r.Standby != nil && !a.share.IsEmpty(*r.Standby) {
		return false
	}
	l.setActive(a, false)
	a.activity = omitted
	return true
}

// UnreportedNodes lists the nodes that have a promise in the record, and whose current process has not
// reported this window, or not since a silence (keepback.go). incarnation returns the number of a node's current process.
func (l *Ledger) UnreportedNodes(incarnation func(node string) uint64) (nodes []string) {
	for _, node := range l.standby.Promised() {
		if a := l.accounts[node]; a == nil || a.incarnation != incarnation(node) || l.standby.HasIdleShare(node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Unpromised returns the units that are neither used nor promised, as far as Params.StandbyBound allows. A node without
// a leader takes its idle share from them. It is zero for a former name, and if the window must not be served without one.
// The ledger remembers the result for KeepBack.
func (l *Ledger) Unpromised(now time.Time) quota.IdlePeriod {
	if l.retired || l.params.Standby == 0 {
		return quota.IdlePeriod{}
	}
	l.advance(now)
	promised := l.promised()
	most, mostNext := l.standby.IdleOffer(new(l.standbyWindow()))
	terms := l.terms(quota.Promise{
		Ceiling: max(min(l.rest()+l.units.Spare()-promised.Withheld, most), 0),
		Next:    max(min(l.params.Limit-promised.WithheldNext, mostNext), 0),
		Hold:    l.promiseHold(),
	})
	terms.Step = min(l.batch(1), maxGrant)
	l.offers.add(now, terms.Ceiling)
	return quota.IdlePeriod{Terms: *terms, Number: l.period.Number, End: l.period.End.UnixNano()}
}

// IsAmple reports whether the node's last response showed at least a tenth of the limit left, and the
// window has no other name. The node then needs no prompt updates.
func (l *Ledger) IsAmple(node string) bool {
	a := l.accounts[node]
	return a != nil && !l.retired && len(l.related) <= 1 && a.told.Rest >= l.params.Limit/10
}

// Omitted applies a report that leaves out the window because nothing has changed, not because it is idle. stamp is
// the send time of the last response that the node received, which postponed its use of the standby share.
func (l *Ledger) Omitted(now time.Time, node string, stamp time.Time) {
	a := l.accounts[node]
	if a == nil || !a.IsHeard() || now.Before(a.heard) {
		return
	}
	l.markHeard(now, a)
	if a.share != nil {
		a.share.Postpone(now, stamp.UnixNano())
	}
}
