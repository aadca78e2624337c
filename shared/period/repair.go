package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// recovered is the Source of what nodes know an account to have used elsewhere, beyond what the
// records show. A negative portion cancels what the records have come to show as well.
const recovered = "recovered"

// Repair takes in what a node knows from earlier leaders: the store may have been lost, or
// replaced by an older one.
func (l *Ledger) Repair(now time.Time, r quota.PeriodReport) {
	r = r.Sane()
	if r.Number > l.period.Number {
		l.begin(r.Number)
		l.looked = time.Time{}
	}
	if r.Number != l.period.Number {
		return
	}
	l.carry(now) // the node's figure includes it
	if !l.knowsLess(r) {
		return
	}
	before, p := l.used(), &l.period
	if r.Total > l.others {
		l.others = r.Total + max(l.claimed-min(l.released, p.Spare), 0)
		p.Spare, l.claimed, l.released = 0, 0, 0 // a later leader had claimed it
		if l.writing.count == 0 {                // else this one's totals are of another history
			p.Spare = min(r.Spare, r.Total)
		}
	}
	if l.related == nil { // no other name counts for it
		r.Carried = p.Carried
	}
	more := r.Foreign - r.Carried - (p.Foreign - p.Carried)
	p.Foreign += more
	p.Corrected = max(p.Corrected, r.Corrected)
	p.Counted = min(p.Counted, max(p.Foreign-p.Carried, 0))
	l.pace.correct(l.used() - before)
	// The total is the node's figure, unless that is from before a rename and the other names show more.
	l.addRecovered(now, max(r.Carried-p.Carried, before+min(more, 0)-l.used()))
}

// knowsLess reports whether a node's figures of this period are newer than the ledger's.
func (l *Ledger) knowsLess(r quota.PeriodReport) bool {
	if r.Total > l.others || r.Corrected > l.period.Corrected {
		return true
	}
	// A total that was carried over or counted by the provider has no reservation to compare.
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

// unexplained is how much of the account's total only nodes have reported.
func (l *Ledger) unexplained(now time.Time) (used int64) {
	for _, other := range l.related {
		for _, p := range other.period.Ownership.Portions {
			if p.Source == recovered && p.Owner.Window == l.period.Ownership.Owner.Window && now.Before(other.period.End) {
				used += p.Used
			}
		}
	}
	return max(used, 0)
}
