package period

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// This file decides when balances are written, and what the record then shows. balances.go has the
// rules, and what the next leader does with that record.

// belongsInRecord reports whether the next record should list the node.
func (a *account) belongsInRecord() bool {
	if !a.reconciled && !a.older || a.left || a.givenUp || a.asleep {
		return false
	}
	return a.user || a.listed
}

// listsAnotherNode reports whether the next record lists a node that the stored one may lack.
func (l *Ledger) listsAnotherNode() bool {
	if l.closed {
		return false
	}
	for _, a := range l.accounts {
		if a.belongsInRecord() && !a.listed {
			return true
		}
	}
	return false
}

// recoverable is how many inherited units the next write can add to the free ones.
func (l *Ledger) recoverable() int64 {
	if !l.open || len(l.balances.awaited) > 0 {
		return 0
	}
	return l.balances.inherited
}

// balancesDue reports whether the balances are a reason to write.
func (l *Ledger) balancesDue(now time.Time) bool {
	b := &l.balances
	if b.urgent || l.recoverable() > 0 || l.closed && l.held > 0 && !b.closing {
		return true
	}
	// The interval is a little shorter than that of the ticks, so that each tick reviews them.
	recent := now.Sub(b.reviewedAt).Abs() < noteEvery*3/4
	// A crash makes use that is not stored unaccounted, and most unaccounted units may be spent again.
	change := l.settled() - b.reviewedUse
	changedMuch := l.params.Estimated && max(change, -change) > l.params.Limit/100
	if !l.closed && recent && !changedMuch {
		return false
	}
	l.markReviewed(now)
	current := summarize(l.currentBalances(0), l.period.Unsettled)
	// With known prices unsettled units stay withheld, so spending is worth a write only if it leaves none.
	if !l.params.Estimated && !l.closed && current.unspent > 0 {
		current.unspent = max(current.unspent, b.stored.unspent)
	}
	return current != b.stored
}

// settled is what nodes have spent, without the estimates of requests in flight.
func (l *Ledger) settled() int64 { return l.spent() - l.estimates }

func (l *Ledger) markReviewed(now time.Time) {
	l.balances.reviewedAt = now
	l.balances.reviewedUse = l.settled()
}

// currentBalances is what a record should show that adds the given amount to the free units.
func (l *Ledger) currentBalances(added int64) *quota.Balances {
	b := &l.balances
	nodes := slices.Collect(maps.Values(b.awaited))
	for _, a := range l.accounts {
		if !a.belongsInRecord() {
			continue
		}
		if a.older {
			return nil
		}
		nodes = append(nodes, quota.NodeBalance{Node: a.node, Series: a.series, Net: a.net(), Unspent: a.estimates + max(a.has, 0)})
	}
	free := l.free + added + b.inherited
	if free == 0 && len(nodes) == 0 {
		return nil
	}
	slices.SortFunc(nodes, func(a, b quota.NodeBalance) int { return cmp.Compare(a.Node, b.Node) })
	return &quota.Balances{Free: free, Doubtful: b.doubtful, Nodes: nodes}
}

// beginBalancesWrite returns the balances for a write that adds the given amount to the free units.
func (l *Ledger) beginBalancesWrite(now time.Time, added int64) *quota.Balances {
	written := l.currentBalances(added)
	for _, a := range l.accounts {
		a.listing = a.belongsInRecord()
		a.listed = a.listed && a.listing
	}
	l.balances.recovering = l.recoverable()
	l.balances.urgent = false
	l.balances.closing = l.closed
	l.markReviewed(now)
	return written
}

// applyOwnBalances applies a successful write of this ledger.
func (l *Ledger) applyOwnBalances(found quota.PeriodRecord) {
	b := &l.balances
	l.free += b.recovering
	b.inherited -= b.recovering
	b.recovering = 0
	b.written = true
	b.stored = summarize(found.Balances, found.Unsettled)
	for _, a := range l.accounts {
		a.listed = a.listing
	}
	b.urgent = l.listsAnotherNode()
}
