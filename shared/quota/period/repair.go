package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A lost store or a restored backup would refill the quota. So nodes keep the newest totals that they
// have received, and the ledger repairs its own from their reports.

// recovered is the Source of the portions (fixed amounts added to the total) that repairs make. A positive one is
// usage under the account's other names that only nodes have reported. A negative one cancels usage that would
// count twice.
const recovered = "recovered"

// Repair adopts the totals that a node has received from earlier leaders, if they are newer than the ledger's.
// After an operator's correction they can be lower.
func (l *Ledger) Repair(now time.Time, r quota.PeriodReport) {
	r = r.Sane()
	if r.Number > l.period.Number {
		l.begin(r.Number)
		l.looked = time.Time{} // Makes advance look up the period's end.
	}
	if r.Number != l.period.Number {
		return
	}
	l.carry(now) // The node's figure includes the other names too.
	if !l.isOlderThan(r) {
		return
	}
	before, p := l.used(), &l.period
	if r.Total > l.units.Others() { // The store has lost reservations, so its balances are outdated.
		l.recovery.Disinherit()
		p.Failed = 0 // A later leader may have settled the failed attempts.
		l.units.Repair(r.Total, r.Spare)
		if r.Corrected < p.Corrected { // An operator's later figure includes these units, so keep the total.
			l.corrected = true
			l.addRecovered(now, before-l.used())
			return
		}
		l.recovery.AddUnsettled(max(r.Unsettled-l.unsettled(), 0))
	}
	if l.related == nil { // The window has no other names.
		r.Carried = p.Carried
	}
	more := p.repair(r)
	l.correctPace(l.used() - before)
	// The node's Carried is the usage under the account's other names, without standby reservations that are not
	// stored yet. Book the difference between both and the ledger's Carried. If the node's figure predates a
	// rename, that is negative; the second term then lets the total fall only as far as foreign use did.
	l.addRecovered(now, max(r.Carried+l.carried.uncounted-p.Carried, before+min(more, 0)-l.used()))
}

// isOlderThan reports whether a node's figures for this period are newer than the ledger's.
func (l *Ledger) isOlderThan(r quota.PeriodReport) bool {
	if r.Total > l.units.Others() || r.Corrected > l.period.Corrected {
		return true
	}
	// Usage that was carried over or counted by the provider reserves nothing, so Total does not show it. If the
	// store has no record, a node's higher foreign use is therefore newer, unless an operator has corrected it
	// since.
	superseded := func(other *Ledger) bool { return other.period.Corrected > r.Corrected }
	return l.unstored && r.Total == l.Reserved() && r.Foreign > l.period.Foreign &&
		!superseded(l) && !slices.ContainsFunc(l.related, superseded)
}

func (l *Ledger) addRecovered(now time.Time, used int64) {
	if o := l.period.Ownership; o != nil && used != 0 {
		l.assign(o.Owner, append(slices.Clone(o.Portions), quota.Portion{Owner: o.Owner, Used: used, Source: recovered}))
		l.carry(now)
	}
}

// recoveredUsage is how much of the account's total only nodes have reported.
func (l *Ledger) recoveredUsage(now time.Time) (used int64) {
	for _, other := range l.related {
		for _, p := range other.period.Ownership.Portions {
			if p.Source == recovered && p.Owner.Window == l.period.Ownership.Owner.Window && now.Before(other.period.End) {
				used += p.Used
			}
		}
	}
	return max(used, 0)
}
