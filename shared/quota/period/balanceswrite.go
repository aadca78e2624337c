package period

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// Balances say who holds the unspent units (see balances.go). They change with every request, but writes
// are expensive. This file decides when to write them, and builds them for the record.

// balancesReview says whether the stored balances are out of date.
type balancesReview struct {
	// stored summarizes the record that the ledger last stored or inherited. at is when balancesDue last compared
	// it with the ledger, or a write began. finalSpending is Ledger.finalSpending at that time.
	stored        balanceSummary
	at            time.Time
	finalSpending int64
	// urgent is true if a node waits to be listed.
	urgent bool
	// closing is true once a write has begun after Close. Such a write includes PeriodRecord.Held.
	closing bool
}

// balanceSummary has the figures whose change matters to the next leader.
type balanceSummary struct {
	unspent, unsettled int64
	nodes              int
}

func summarize(b *quota.Balances, unsettled int64) balanceSummary {
	s := balanceSummary{unsettled: unsettled}
	if b == nil {
		return s
	}
	s.unspent = b.Free
	s.nodes = len(b.Nodes)
	for _, n := range b.Nodes {
		s.unspent += n.Unspent
	}
	return s
}

// belongsInRecord reports whether the next record should list the node. Only listed nodes get units.
func (a *account) belongsInRecord() bool {
	if a.following != reconciled || a.left || a.givenUp || a.activity == omitted {
		return false
	}
	return a.activity == active || a.isListed()
}

// listsAnotherNode reports whether the next record lists a node that the stored one may lack.
func (l *Ledger) listsAnotherNode() bool {
	if l.closed {
		return false
	}
	for _, a := range l.accounts {
		if a.belongsInRecord() && !a.isListed() {
			return true
		}
	}
	return false
}

// balancesDue reports whether the balances are a reason to write.
func (l *Ledger) balancesDue(now time.Time) bool {
	b := &l.review
	if b.urgent || (l.open && l.recovery.Recoverable() > 0) || (l.closed && l.held > 0 && !b.closing) {
		return true
	}
	// The interval is a little under noteEvery, so that a call once a second never skips a review.
	recent := now.Sub(b.at).Abs() < noteEvery*3/4
	// With estimates, a crash withholds only a part of the units that are stored as unspent (withheldUnsettled).
	// Units spent since the write could then be spent again, so review early after 1 % of the limit.
	change := l.finalSpending() - b.finalSpending
	changedMuch := l.params.Estimated && max(change, -change) > l.params.Limit/100
	if !l.closed && recent && !changedMuch {
		return false
	}
	l.markReviewed(now)
	current := summarize(l.currentBalances(0), l.recovery.Unsettled())
	// With known prices, a crash withholds all units that are stored as unspent, so a figure that is too high is
	// safe. Spending then needs a write only when it leaves none unspent.
	if !l.params.Estimated && !l.closed && current.unspent > 0 {
		current.unspent = max(current.unspent, b.stored.unspent)
	}
	return current != b.stored
}

// finalSpending is the nodes' spending, without the estimates of requests in flight.
func (l *Ledger) finalSpending() int64 { return l.spent() - l.estimates }

func (l *Ledger) markReviewed(now time.Time) {
	l.review.at = now
	l.review.finalSpending = l.finalSpending()
}

// currentBalances returns the balances for a write that adds the given amount to the free units.
func (l *Ledger) currentBalances(added int64) *quota.Balances {
	b := l.recovery.ForRecord()
	for _, a := range l.accounts {
		if !a.belongsInRecord() {
			continue
		}
		b.Nodes = append(b.Nodes, quota.NodeBalance{Node: a.node, Series: a.series, Net: a.net(), Unspent: a.estimates + max(a.has, 0)})
	}
	b.Free += l.units.Free() + added
	if b.Free == 0 && len(b.Nodes) == 0 {
		return nil
	}
	slices.SortFunc(b.Nodes, func(a, b quota.NodeBalance) int { return cmp.Compare(a.Node, b.Node) })
	return new(b)
}

func (l *Ledger) beginBalancesWrite(now time.Time, added int64) *quota.Balances {
	written := l.currentBalances(added)
	for _, a := range l.accounts {
		if !a.belongsInRecord() {
			a.listing = unlisted
		} else if a.listing == unlisted {
			a.listing = beingListed
		}
	}
	l.recovery.BeginWrite(l.open)
	l.review.urgent = false
	l.review.closing = l.closed
	l.markReviewed(now)
	return written
}

func (l *Ledger) confirmBalances(found quota.PeriodRecord) {
	l.units.Return(l.recovery.Confirm())
	for _, a := range l.accounts {
		if a.listing == beingListed {
			a.listing = listed
		}
	}
	l.review.stored = summarize(found.Balances, found.Unsettled)
	l.review.urgent = l.listsAnotherNode()
}

// heldForRecord returns the unspent units of each node that is not silent, for the last write of a closed ledger.
func (l *Ledger) heldForRecord() *map[string]int64 {
	if !l.closed || l.held == 0 {
		return nil
	}
	held := map[string]int64{}
	for node, a := range l.accounts {
		if !a.heard.IsZero() && a.has > 0 {
			held[node] = a.has
		}
	}
	return &held
}
