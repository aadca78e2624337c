package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A node that vanishes may or may not have spent its standby share. Those units are unaccounted:
// they are not counted as used. They stay withheld, unless Params.ReleasesLost is set. They are
// accounted for when the node reports again, or when an operator or the provider states the total.

// MarkAbsent says which nodes are gone, and which of those are proven dead or given up as lost.
func (l *Ledger) MarkAbsent(state func(node string) (gone, dead bool)) {
	for node := range l.balances.awaited {
		_, dead := state(node)
		l.balances.dead[node] = l.balances.dead[node] || dead
	}
	changed := false
	for _, share := range l.standby.shares {
		gone, dead := state(share.node)
		a := l.accounts[share.node]
		replaced := a != nil && a.share != share
		if share.ended || !gone && !replaced {
			continue
		}
		lost := l.params.ReleasesLost && (dead || replaced)
		changed = changed || !share.absent || lost != share.lost
		share.absent = true
		share.silent = true
		share.lost = lost
	}
	if changed {
		l.standby.updateTotals()
	}
}

// ClearUnaccounted says that absent nodes have ended and spent nothing beyond the record, as after
// the restore of a backup.
func (l *Ledger) ClearUnaccounted() {
	for _, share := range l.standby.shares {
		if share.absent {
			share.ended = true
		}
	}
	l.standby.updateTotals()
	for _, held := range l.heldAtStop {
		l.free += held
		if len(l.balances.awaited) > 0 {
			l.balances.inherited -= held
		} else {
			l.period.Unsettled = max(l.period.Unsettled-held, 0)
		}
	}
	l.heldAtStop = nil
}

// heldForRecord is PeriodRecord.Held.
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

// Overhear applies a node's report from before this ledger began, as a lower bound of what is
// reserved. final says that the node's process has ended with it.
func (l *Ledger) Overhear(now time.Time, node string, r quota.PeriodReport, final bool) {
	l.Repair(now, r)
	l.advance(now)
	if final {
		l.overhearNet(node, r.Sane())
	}
	if r.Standby == nil || r.Number != l.period.Number {
		return
	}
	reported := r.Standby.Sane()
	for _, share := range l.standby.shares {
		if share.node != node || share.fileID != reported.Holder || share.account != nil {
			continue
		}
		share.reserved = max(share.reserved, reported.Drawn)
		share.counted = max(share.counted, reported.Counted)
		// The count is complete, but a restarted node could go on with the promise. So that is given
		// to others only where lost ones are.
		share.cleared = share.cleared || final && l.params.ReleasesLost
	}
	l.standby.updateTotals()
}

// Awaits reports whether the last report of a node that has ended is still to be stored.
func (l *Ledger) Awaits(node string) bool {
	a := l.accounts[node]
	if a == nil || a.share == nil {
		return false
	}
	return a.share.reserved > a.share.counted || a.share.ended && a.share.stored != quota.Promise{}
}

func (share *standbyShare) isUnaccounted() bool {
	return share.absent && !share.cleared && !share.ended
}

// entryWhileAbsent is what the record should show of a share that may hold p.
func (share *standbyShare) entryWhileAbsent(p quota.Promise) (withheld quota.Promise, released int64) {
	if share.ended {
		return p, 0
	}
	if share.cleared {
		p.Ceiling = min(p.Ceiling, share.reserved)
	} else {
		released = share.released
	}
	if share.lost {
		return quota.Promise{}, released + max(p.Ceiling-share.reserved, 0)
	}
	return p, released
}

// noteMaybeForeign says that a counter has added an amount to foreign use. A node that the leader
// does not hear may have spent it from its standby share.
func (l *Ledger) noteMaybeForeign(added int64) {
	for _, share := range l.standby.shares {
		if share.account == nil || share.account.heard.IsZero() {
			share.maybeForeign = max(share.maybeForeign+added, 0)
		}
	}
}

// applyReturn applies the first report of a node that was not heard. The report has its real count.
func (l *Ledger) applyReturn(share *standbyShare, r quota.PromiseReport) {
	booked := share.maybeForeign
	if share.lost || share.cleared {
		booked = l.period.Counted // An earlier leader may have seen the counters.
		share.raisedStamp = 0     // The node may hold a promise that the record does not show any more.
	}
	// The provider's counters have booked the node's requests as foreign use. If this takes back too
	// much, the next counter corrects it.
	twice := max(min(r.Drawn-share.reserved, booked, l.period.Counted), 0)
	l.period.Foreign -= twice
	l.period.Counted -= twice
	share.maybeForeign = 0
	share.absent = false
	share.lost = false
	share.cleared = false
	share.released = 0
}

// clearByOperator prepares for a total that includes whatever absent nodes have spent. Their shares
// are booked in full, so that nothing is added if they report later; the total offsets that.
func (l *Ledger) clearByOperator(now time.Time) {
	l.reviewShares(now)
	for _, share := range l.standby.shares {
		if share.isUnaccounted() || l.expired(now, share) {
			share.reserved = max(share.reserved, share.upperBound().Ceiling) + share.released
		}
	}
	l.clearShares(func(_ *Ledger, _ *standbyShare) bool { return true })
	for _, of := range l.sameWindow() {
		for _, a := range of.accounts {
			if a.heard.IsZero() && a.estimates == 0 {
				of.giveUp(a)
			}
			a.unsettled = 0
		}
		of.period.Unsettled = 0
		of.heldAtStop = nil
	}
	l.carry(now)
}

// clearByCounter follows a counter of the provider, which includes whatever absent nodes had spent
// by the time counted. A promise that is withheld and could be used after that stays withheld.
func (l *Ledger) clearByCounter(counted time.Time) {
	l.clearShares(func(of *Ledger, share *standbyShare) bool { return share.lost || of.expired(counted, share) })
}

// sameWindow lists the ledger and those of its window's other names.
func (l *Ledger) sameWindow() []*Ledger {
	all := []*Ledger{l}
	for _, of := range l.related {
		if of != l && of.period.Ownership.Owner.Window == l.period.Ownership.Owner.Window {
			all = append(all, of)
		}
	}
	return all
}

// clearShares clears the absent shares that match, under all names of the window.
func (l *Ledger) clearShares(matches func(*Ledger, *standbyShare) bool) {
	for _, of := range l.sameWindow() {
		for _, share := range of.standby.shares {
			if share.isUnaccounted() && matches(of, share) {
				share.cleared = true
			}
		}
		of.standby.updateTotals()
	}
}

// Nodes come and go, and each write stores all entries. So the entries of nodes that will not
// return are merged into one, which has no node and no file.

func (share *standbyShare) isMerged() bool { return share.node == "" }

// isMergeable reports whether a share has unaccounted units, and its node can use nothing more.
func (l *Ledger) isMergeable(now time.Time, share *standbyShare) bool {
	bound := share.upperBound()
	if share.isMerged() || !share.abandoned || !share.isUnaccounted() || bound.Ceiling <= share.reserved && share.released == 0 {
		return false
	}
	return share.lost || l.expired(now, share)
}

// mergeTarget is the index of the share into which the next write merges others, or -1 if there is
// nothing to merge.
func (l *Ledger) mergeTarget(now time.Time) int {
	s := &l.standby
	if !slices.ContainsFunc(s.shares, func(share *standbyShare) bool { return l.isMergeable(now, share) }) {
		return -1
	}
	merged := s.findOrAdd("", "")
	if merged.cleared || merged.ended || merged.reserved > 0 {
		return -1 // It would clear them too. It is removed once that is stored.
	}
	merged.absent = true
	merged.silent = true
	return slices.Index(s.shares, merged)
}
