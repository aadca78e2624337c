package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// Nobody knows whether a vanished node has spent its units, so they are "unaccounted": normally withheld, but not
// shown as used. They are its standby share (its "promise", in package standby) and its stock (in package
// recovery). This file passes each event about such a node to both packages.

// Dead says that a node's process is proven to have ended. A node uses its promise only after
// quota.StandbyAfter without a response. If it died sooner, it has reserved nothing more, and its
// promise is free for other nodes.
func (l *Ledger) Dead(now time.Time, node string) {
	l.recovery.MarkDead(func(awaited string) bool { return awaited == node })
	l.standby.IdleNodeDied(now, node)
	if a := l.accounts[node]; a != nil {
		a.dead = true // The next Tick acts on that, because the node's last report may still follow.
		// Only a death soon after a report proves a crash. A node that has been without a leader for longer may
		// have stopped cleanly, and kept its units on disk for its next process.
		if !a.left && now.Sub(a.reported) < time.Duration(quota.StandbyAfter) {
			a.crash = max(a.crash, proven)
		}
		if a.share != nil {
			l.standby.Died(now, a.share)
		}
	}
}

// MarkAbsent says which nodes are gone, and which of those are proven dead or given up as lost.
func (l *Ledger) MarkAbsent(state func(node string) (gone, dead bool)) {
	l.recovery.MarkDead(func(node string) bool {
		_, dead := state(node)
		return dead
	})
	l.standby.MarkAbsent(func(node string) (gone, dead bool) {
		gone, dead = state(node)
		return gone || l.isForgottenBy(node), dead
	}, l.ReleasesLost())
}

// ReleasesLost reports whether other nodes get the standby share of a lost node, which may still spend it.
// A provider only throttles the excess of a minute. That of a day or a month is a broken quota or a bill.
func (l *Ledger) ReleasesLost() bool { return l.params.LostAfter && l.isShort() }

// Release gives the standby share of a node to the others, because an operator has declared it dead. The units
// stay unaccounted. It reports whether the node had a share.
func (l *Ledger) Release(node string) bool { return l.standby.Forget(node) }

// ReleaseReplaced is Release for a live node. It frees only the shares that were lost with an earlier disk.
func (l *Ledger) ReleaseReplaced(node string) bool { return l.standby.ForgetAbsent(node) }

// Releasable returns the units that Release would free, by absent node. It is empty for a period of up to a minute,
// and if all of them together are at most a hundredth of the limit.
func (l *Ledger) Releasable() map[string]int64 {
	if l.isShort() || l.standby.Totals().Absent <= l.params.Limit/100 {
		return nil
	}
	return l.standby.WithheldForAbsent()
}

// isForgottenBy reports whether this ledger has a former name that the node's current process has never reported,
// although it has reported another name of the window.
func (l *Ledger) isForgottenBy(node string) bool {
	own := l.accounts[node]
	return l.retired && slices.ContainsFunc(l.sameWindow(), func(ledger *Ledger) bool {
		a := ledger.accounts[node]
		return a != nil && (own == nil || a.incarnation > own.incarnation)
	})
}

// Expect says which nodes may come back. The entries of other nodes, and of nodes that are back without
// their standby file, are merged into one once their promises have expired.
func (l *Ledger) Expect(expected func(node string) bool) { l.standby.Expect(expected) }

// ClearUnaccounted says that absent nodes have ended and spent nothing beyond the record, as after
// the restore of a backup.
func (l *Ledger) ClearUnaccounted() {
	l.standby.EndAbsent()
	l.units.Return(l.recovery.RecoverHeld())
}

// Overhear applies a report that was sent before this ledger began, and adopts its totals as Repair does. final
// says that it was the last report of its process.
func (l *Ledger) Overhear(now time.Time, node string, r quota.PeriodReport, final bool) {
	l.Repair(now, r)
	l.advance(now)
	if sane := r.Sane(); final && sane.Number == l.period.Number {
		net := sane.Earlier + sane.Received - sane.Returned
		l.recovery.ReconcileEnded(quota.NodeBalance{Node: node, Series: sane.Series, Net: net}, l.Reserved())
	}
	if r.Standby != nil && r.Number == l.period.Number {
		// A final report shows all of the process's spending, but a restarted node could still use the promise. So
		// the promise is freed only where cluster.lost_after accepts that risk.
		l.standby.Overhear(node, *r.Standby, final && l.ReleasesLost())
	}
}

// Awaits reports whether the last report of a node that has ended is still to be stored.
func (l *Ledger) Awaits(node string) bool {
	a := l.accounts[node]
	return a != nil && a.share != nil && a.share.IsUnstored()
}

// clearByOperator prepares for an operator's total, which includes the spending of absent nodes. Their
// shares count as fully spent, and the correction offsets that.
func (l *Ledger) clearByOperator(now time.Time) {
	l.standby.BookAbsent(now)
	for _, ledger := range l.sameWindow() {
		ledger.standby.Clear()
		ledger.period.Assumed = 0
		for _, a := range ledger.accounts {
			if a.heard.IsZero() && a.estimates == 0 {
				ledger.giveUp(a)
			}
			a.unsettled = 0
		}
		// The operator's total is final, so no provider's count may change earlier guesses.
		ledger.confirmGuesses(0)
		ledger.guesses.freedOnTrust = 0
		ledger.recovery.ForgetAllHeld()
	}
	l.carry(now)
}

// clearByCounter applies a provider's count, which includes all that absent nodes spent before the time counted.
// Their expired or released promises are then no longer unaccounted.
func (l *Ledger) clearByCounter(counted time.Time) {
	for _, ledger := range l.sameWindow() {
		ledger.standby.ClearUntil(counted)
	}
}

// sameWindow lists the ledger and those of its window's other names.
func (l *Ledger) sameWindow() []*Ledger {
	all := []*Ledger{l}
	for _, ledger := range l.related {
		if ledger != l && ledger.period.Ownership.Owner.Window == l.period.Ownership.Owner.Window {
			all = append(all, ledger)
		}
	}
	return all
}
