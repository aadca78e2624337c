package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A wrong clock must not refill the quota. A jump over the end of a period begins the next one, because
// nothing shows the error yet. When the clock is corrected, the ledger adds the previous period's usage
// and restores the real boundary. Period numbers never fall, so the record keeps its number.
//
// A period's Number is normally its start in Unix seconds. Told is zero unless the provider has stated its End, or
// that of an earlier period. skew is the tolerated difference between clocks.

// beforeRewind is the Source of units that were used before the clock was set back.
const beforeRewind = "clock"

// ending describes the current period, which has ended at now, so that rewind can continue it. lookedAt is the time
// at which the ledger last consulted the calendar.
func (l *Ledger) ending(now, lookedAt time.Time) *quota.PreviousPeriod {
	used := l.used() - l.period.Carried // The ledgers of the window's other names keep their own usage.
	if o := l.period.Ownership; o != nil {
		for _, p := range o.Portions {
			// Carried includes these portions, but no other ledger keeps them.
			if p.Source != "" && p.Owner.Window == o.Owner.Window {
				used += p.Used
			}
		}
	}
	end := l.period.End
	if l.wasSetBack(now) {
		_, end = l.params.Rule(time.Unix(l.period.Number, 0))
	}
	return &quota.PreviousPeriod{
		Number: l.period.Number, End: end.UTC(), Told: l.period.Told, Used: used,
		Jumped: now.Sub(lookedAt) > skew,
	}
}

// isRewound reports whether the record continues the previous period, because the clock was set back into it.
func (l *Ledger) isRewound() bool { return l.period.Previous != nil && l.period.Previous.Resumed }

// wasSetBack reports whether the clock is right again after showing a past date, which moved the period's
// end to before its beginning. Taking that end for a boundary would refill the quota.
func (l *Ledger) wasSetBack(now time.Time) bool {
	p := &l.period
	return p.Told.IsZero() && !l.isRewound() && !p.End.IsZero() && p.End.Unix() <= p.Number && p.Number <= now.Unix()
}

// isBackFromTwoPastDates reports whether the clock has jumped back to the real period after showing two wrong past
// dates. The second date began a new period, so the real one is stored as Previous, and its usage must count again.
// Ends up to 1.5 lengths apart do not qualify: they look like time passing after a corrected future date.
func (l *Ledger) isBackFromTwoPastDates(ended current, number int64, jumped bool) bool {
	p := ended.Previous
	return jumped && p != nil && p.Number == number && ended.Told.IsZero() && ended.End.Sub(p.End) > l.usualLength*3/2
}

// rewind continues the previous period if the clock is back in it. A time just before the boundary may only be a
// difference between two leaders' clocks, and changes nothing.
func (l *Ledger) rewind(now time.Time) {
	if l.period.Previous == nil || l.isRewound() {
		return
	}
	previous := *l.period.Previous
	length := l.length(now)
	began := min(previous.Number, previous.End.Add(-length).Unix())
	if now.Unix() < began || previous.End.Sub(now) <= min(skew, length/10) {
		return
	}
	previous.Resumed = true
	if !previous.Jumped {
		// The leader saw the clock pass the boundary without a jump, so the earlier time may be the wrong one. The
		// usage since that boundary then belongs to the next period, which will count it again.
		previous.UsedAhead = max(l.used(), 0)
	}
	l.period.Previous = &previous
	l.period.End = previous.End
	l.period.Told = previous.Told
	l.period.Begun = time.Time{}
	l.addUsedBeforeRewind(now, previous.Used)
}

// addUsedBeforeRewind adds units to the total that this record has not reserved.
func (l *Ledger) addUsedBeforeRewind(now time.Time, used int64) {
	if used <= 0 {
		return
	}
	o := l.period.Ownership
	if o == nil || l.related == nil { // the ledger is not part of a Book
		l.period.addFinal(used)
		return
	}
	l.assign(o.Owner, append(slices.Clone(o.Portions), quota.Portion{Owner: o.Owner, Used: used, Source: beforeRewind}))
	l.carry(now)
}
