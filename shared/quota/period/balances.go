package period

import "apiproxy.internal/shared/quota"

// The leader and the nodes hold reserved units, and a crash must not count those as used. So the stored
// record has balances, which say who holds them. Package recovery uses these to find the unspent units;
// this file passes it the nodes' reports. Units that a lost process may have spent are "unsettled". Two
// rules are kept here:
//
//   - A ledger grants units only to nodes that its record lists. The write that adds a node raises
//     the reserved sum, so an older record that lacks it is recognized after a restore.
//   - After finding another writer's record, a ledger accepts no returned units from older reports.

// inherit takes over the balances of another writer's record of the current period.
func (l *Ledger) inherit(found quota.PeriodRecord) {
	l.recovery.Inherit(found, l.Reserved())
	l.period.Failed = currentOf(found).Failed
	l.guesses = guesses{}
	l.review = balancesReview{stored: summarize(found.Balances, found.Unsettled)}
	for _, a := range l.accounts {
		a.following = min(a.following, followedBefore)
		a.listing = unlisted
	}
}

// reconcile applies a report to the balances. follows says that the node has accepted this leader. Call it
// before takeBack, which changes a.returned.
func (l *Ledger) reconcile(a *account, follows bool, r quota.PeriodReport) {
	l.settleAccount(a)
	a.givenUp = false
	a.dead = false
	a.left = false
	if !follows || r.Number > l.period.Number || l.predatesOtherWriter(r) {
		return
	}
	// The node's units from before it followed this ledger. They are neither spent nor lost.
	var heldBefore int64
	a.series = r.Series
	a.earlier = 0
	if r.Number == l.period.Number {
		a.earlier = r.Earlier
		if a.following == neverFollowed {
			heldBefore = max(r.Level+r.Estimates+r.Returned-a.returned, 0)
		}
		// With known prices, count only earlier leaders' grants (Earlier). Any more is from the standby share.
		if !l.params.Estimated {
			heldBefore = min(heldBefore, max(r.Earlier, 0))
		}
	}
	if a.following != reconciled {
		a.following = reconciled
		reported := quota.NodeBalance{Node: a.node, Series: a.series, Net: a.net(), Unspent: heldBefore}
		l.recovery.Reconcile(reported, l.params.Estimated, l.Reserved())
	}
}

// predatesOtherWriter reports whether the node sent the report before another leader's write that this ledger has
// seen. That leader may have recovered the returned units, so they must not be freed again.
func (l *Ledger) predatesOtherWriter(r quota.PeriodReport) bool {
	return r.Number == l.period.Number && l.units.PredatesOtherWriter(r.Total)
}

// continueBalance passes the balance of a node's previous process, which may be nil, to a new process
// that reports the same series (the id of its count of units). The node has then stopped cleanly and kept
// its units on disk, so nothing is unsettled.
func (l *Ledger) continueBalance(previous *account, r quota.PeriodReport) {
	if previous == nil || previous.following != reconciled || r.Series != previous.series || r.Number != l.period.Number {
		return
	}
	if previous.left && previous.has <= 0 { // Its last report has returned everything.
		return
	}
	l.settleAccount(previous)
	previous.givenUp = true // Keeps giveUp from booking its units as unsettled.
	l.recovery.Await(quota.NodeBalance{Node: previous.node, Series: previous.series, Net: previous.net(), Unspent: max(previous.has, 0)})
}

// giveUp stops waiting for a silent or dead node. Its units and estimates become unsettled.
func (l *Ledger) giveUp(a *account) {
	l.lose(a)
	if !a.givenUp {
		a.unsettled = a.estimates + max(a.has, 0)
		l.recovery.AddUnsettled(a.unsettled)
	}
	if a.crash == proven { // Nobody can spend them now, so a provider's count may free them.
		a.crash = booked
		l.recovery.Orphan(a.unsettled)
	}
	a.givenUp = true
	a.inFlight = 0
	l.applyPermitReport(a, quota.PeriodReport{}) // An empty report frees its permit.
	l.setEstimates(a, 0)
}

// settleAccount undoes the booking of giveUp, because a report accounts for the node's units.
func (l *Ledger) settleAccount(a *account) {
	if a.crash == booked {
		l.recovery.Orphan(-a.unsettled)
	}
	l.recovery.Settle(a.unsettled)
	a.unsettled = 0
	a.crash = unproven
}

// AfterCrash returns a record as it reads if its leader and all listed nodes have crashed: their unspent units are
// unsettled, and all unsettled units are orphaned.
func AfterCrash(r quota.PeriodRecord) quota.PeriodRecord {
	if r.Balances != nil {
		r.Unsettled += max(summarize(new(r.Balances.Sane()), 0).unspent, 0)
		r.Balances = nil
	}
	r.Orphaned = r.Unsettled
	return r
}

// outstanding is the units that may still come back: estimates in flight, and the unspent units of
// earlier ledgers.
func (l *Ledger) outstanding() int64 { return l.estimates + l.recovery.Outstanding() }

// unsettled sums the unsettled units under all names of the window.
func (l *Ledger) unsettled() int64 { return l.recovery.Unsettled() + l.carried.unsettled }

// withheldUnsettled is the unsettled units that no request gets: with known prices, all of them.
// Estimates usually far exceed the real cost, so with them it is at most a tenth of the limit.
func (l *Ledger) withheldUnsettled() int64 {
	if l.params.Estimated {
		return min(l.unsettled(), l.params.Limit/10)
	}
	return l.unsettled()
}

// heldBySilent is the last reported units of silent nodes that are not given up yet.
func (l *Ledger) heldBySilent() (sum int64) {
	for _, a := range l.accounts {
		if a.heard.IsZero() && !a.givenUp {
			sum += max(a.has, 0)
		}
	}
	return sum
}
