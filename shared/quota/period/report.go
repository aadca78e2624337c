package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Report applies a report of a node's newest process (incarnation), and returns the response; ok is false
// if none is needed. Pass reports in the order in which they were sent. follows says that the node has
// accepted this ledger's leader, so the report's sums refer to this ledger.
func (l *Ledger) Report(now time.Time, node string, incarnation uint64, follows bool, r quota.PeriodReport) (answer quota.PeriodAnswer, ok bool) {
	a := l.applyReport(now, node, incarnation, follows, r)
	if a.belongsInRecord() && !a.isListed() {
		l.review.urgent = true
	}
	l.serve() // Waiting requests come before refills.
	l.provide(a)
	return l.answer(now, a)
}

// Leave is Report for the final report of a stopping process. Grants that it has not received are free
// again.
func (l *Ledger) Leave(now time.Time, node string, incarnation uint64, follows bool, r quota.PeriodReport) {
	a := l.applyReport(now, node, incarnation, follows, r)
	a.left = follows
	if !follows || r.Number > l.period.Number {
		return
	}
	if a.share != nil && r.Standby != nil {
		l.standby.Left(a.share, r.Standby.Stamp)
	}
	lost := a.granted - a.received
	a.granted -= lost
	l.units.Return(lost)
	l.hold(a, a.has-lost)
}

func (l *Ledger) applyReport(now time.Time, node string, incarnation uint64, follows bool, r quota.PeriodReport) *account {
	r = r.Sane()
	l.catchUp(now, follows, r)
	if l.params.Sparse && l.offers.recent == nil {
		l.Unpromised(now) // A node that is still silent has the remainder from before this report.
	}
	a := l.accountOf(node, incarnation, follows, r)
	missedCorrection := l.corrected && !a.IsHeard() && r.Standby != nil && r.Corrected < l.period.Corrected
	usedBefore, wasHeard := l.used(), a.IsHeard()

	l.markHeard(now, a)
	l.setActive(a, !r.Idle)
	l.applyPromiseReport(now, a, follows, r)
	l.reconcile(a, follows, r)
	if r.Number != l.period.Number {
		r.Level, r.Owed, r.Foreign, r.Estimates, r.InFlight, r.Count = 0, 0, 0, 0, 0, nil
	}
	l.applyAmounts(a, follows, r)
	l.noteSaved(a, r)
	// The node was silent when an operator set the total. That figure is exact, so the unspent units that the node
	// reports now must not lower it.
	if missedCorrection {
		l.period.addFinal(max(usedBefore-l.used(), 0))
	}

	if !wasHeard && l.used() != usedBefore { // What a silent node has spent is no burst of the present.
		l.sinceStep.corrected = true
	}

	l.recovery.SettleDownTo(max(l.used(), 0)) // More unsettled units than the total would hide later use.
	l.applyPermitReport(a, r)
	l.requested = l.requested || r.Demand > 0 || len(r.Waits) > 0
	l.callers.report(now, a, l.period.Number, r)
	l.wait(a, r.Waits, r.Waiters, r.Owed)
	l.evaluate(now)
	if r.Count != nil { // The provider's usage counter; see told.go.
		l.tell(now, a, *r.Count)
		l.evaluate(now)
	}
	l.settleGuesses(now, r.Count)
	return a
}

// catchUp moves to the current period, and adopts the totals that the node has from earlier leaders.
func (l *Ledger) catchUp(now time.Time, follows bool, r quota.PeriodReport) {
	if !follows || r.Recap {
		l.Repair(now, r)
	}
	l.advance(now)
	// Without a leader, the node has begun the next period, although this ledger's boundary is later now. Period
	// numbers never fall, so follow the node.
	if r.Standby != nil && r.Number > l.period.Number {
		l.Repair(now, r)
		l.advance(now)
	}
}

// accountOf returns the account of a process. A new one replaces that of the node's previous process.
func (l *Ledger) accountOf(node string, incarnation uint64, follows bool, r quota.PeriodReport) *account {
	previous := l.accounts[node]
	if previous != nil && previous.incarnation == incarnation {
		return previous
	}
	// With another series, the new process has none of the previous one's units, so nobody can spend those.
	if previous != nil && previous.series != 0 && r.Series != previous.series {
		previous.crash = max(previous.crash, proven)
	}
	l.continueBalance(previous, r)
	l.Forget(node)
	a := &account{node: node, incarnation: incarnation}
	l.accounts[node] = a
	if follows && r.Number == l.period.Number { // The ledger may have forgotten this process, so continue its sums.
		a.granted, a.received, a.returned = r.Received, r.Received, r.Returned
	}
	return a
}

// markHeard puts a silent node back into the sums. It is the opposite of lose.
func (l *Ledger) markHeard(now time.Time, a *account) {
	if !a.IsHeard() {
		l.demand += a.demand
		l.held += max(a.has, 0)
	}
	a.heard, a.reported = now, now
}

func (l *Ledger) applyAmounts(a *account, follows bool, r quota.PeriodReport) {
	if follows {
		l.recovery.ForgetHeld(a.node)
	}
	if follows && r.Number == l.period.Number {
		l.takeBack(a, r)
		l.period.Failed = min(l.period.Failed+r.Failed, quota.MaxTotal)
	}
	l.demand += r.Demand - a.demand
	a.demand, a.foreign = r.Demand, r.Foreign
	a.inFlight = r.InFlight
	l.setEstimates(a, r.Estimates)
	// Units in hand, less debts, plus grants in transit.
	l.hold(a, r.Level-r.Owed+a.granted-a.received)
}

// takeBack frees the units that a node has returned. Duplicate and outdated reports change nothing.
func (l *Ledger) takeBack(a *account, r quota.PeriodReport) {
	// Nobody can return more than was granted and reserved. Such a sum may predate a restart of the node or the
	// leader.
	if back := r.Returned - a.returned; back > 0 && !l.predatesOtherWriter(r) && r.Returned <= a.granted+l.Reserved()+l.standby.Uncounted() {
		a.returned = r.Returned
		l.units.Return(min(back, quota.MaxTotal))
	}
	if r.Received <= a.granted {
		a.received = max(a.received, r.Received)
	}
}
