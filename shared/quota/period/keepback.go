package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A node that is cut off spends its idle share of a budget (idle.go), so the other nodes must not get the same
// units. The leader computes that share from the remainder that it has offered to the node.

// SilentNode is a node that may be serving without this leader.
type SilentNode struct {
	ID string
	// Since is the time of its last report, and Nodes the size of the cluster at that time.
	Since time.Time
	Nodes int
}

const (
	// offerMemory is how long a replaced remainder is remembered. A silence is noticed well within it.
	offerMemory = 5 * time.Second
	// offerDelay is how long before its last report a node may have received its last remainder.
	offerDelay = time.Second
)

// offers are the remainders of the current period that nodes were recently told.
type offers struct {
	// first is when this ledger made its first offer, in any period.
	first  time.Time
	recent []offer
}

type offer struct {
	units      int64
	replacedAt time.Time // zero for the newest
}

func (o *offers) add(now time.Time, units int64) {
	if o.first.IsZero() {
		o.first = now
	}
	if n := len(o.recent); n > 0 {
		if o.recent[n-1].units == units {
			return
		}
		o.recent[n-1].replacedAt = now
	}
	o.recent = slices.DeleteFunc(o.recent, func(x offer) bool { return now.Sub(x.replacedAt) > offerMemory })
	o.recent = append(o.recent, offer{units: units})
}

func (o *offers) largestSince(since time.Time) (units int64) {
	for _, x := range o.recent {
		if x.replacedAt.IsZero() || x.replacedAt.After(since) {
			units = max(units, x.units)
		}
	}
	return units
}

// KeepBack withholds the idle shares of silent nodes, if the window is a budget of over a minute. Call it before
// Write. It does nothing while no other node uses the budget, so a vanished node causes no write for idle ones.
func (l *Ledger) KeepBack(now time.Time, silent []SilentNode) {
	if !l.params.Sparse || l.IsIdle() || !l.open || l.isShort() {
		return
	}
	for _, node := range silent {
		if !l.standby.NeedsIdleShare(node.ID) || l.Unpromised(now).Terms.Hold == 0 || !l.mayHaveIdleShare(node) {
			continue
		}
		share := quota.IdleShare(l.offers.largestSince(node.Since.Add(-offerDelay)), int64(node.Nodes), unit)
		share = l.standby.FitIdleShare(new(l.standbyWindow()), share) / unit * unit
		if share > 0 {
			l.standby.AssumeIdleShare(node.ID, node.Since, quota.Promise{Ceiling: share, Hold: l.promiseHold()})
		}
	}
}

// mayHaveIdleShare reports whether the node may have spent units of this period that the total lacks.
func (l *Ledger) mayHaveIdleShare(node SilentNode) bool {
	// The minute is for a new leader, which makes its first offer after it has begun to wait for the node.
	isNewerBudget := l.offers.first.Sub(node.Since) > time.Minute
	expiredEarlier := node.Since.Add(time.Duration(l.promiseHold())).Before(l.period.End.Add(-l.usualLength))
	isInOperatorsFigure := l.period.Corrected > node.Since.UnixMilli()
	return !isNewerBudget && !expiredEarlier && !isInOperatorsFigure
}
