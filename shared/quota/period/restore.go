package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// A restored backup lacks all that was spent after it was made. The ledger assumes an amount for that time, and
// withholds it as unaccounted until nodes, the provider's counter or an operator state the real total.

// AssumeUseSince charges the time since the last write of a restored store, whose record of this window is found.
// The pace is that of the record's period until then, but at most the even pace. A tenth of the remainder stays
// available, so that a guess never stops the traffic.
func (l *Ledger) AssumeUseSince(now, lastWrite time.Time, found quota.PeriodRecord) {
	l.advance(now)
	begin := l.period.End.Add(-l.usualLength)
	elapsed := lastWrite.Sub(found.End.Add(-l.usualLength))
	if found.Number != l.period.Number { // Months differ in length.
		elapsed = lastWrite.Sub(time.Unix(found.Number, 0))
	}
	if l.retired || l.isShort() || elapsed <= 0 || !lastWrite.Before(found.End) {
		return
	}
	used := found.Reserved - found.Spare + found.Foreign
	pace := min(float64(used)/elapsed.Seconds(), float64(l.params.Limit)/l.usualLength.Seconds())
	unknown := min(now.Sub(lastWrite), now.Sub(begin))
	left := l.params.Limit - l.used()
	assumed := max(min(int64(pace*unknown.Seconds()), left-left/10), 0) / unit * unit
	l.period.assume(assumed)
	l.correctPace(assumed)
}

// DropAssumedUse takes back the charge of AssumeUseSince, because the real total is known.
func (l *Ledger) DropAssumedUse() {
	l.correctPace(-l.period.Assumed)
	l.period.assume(-l.period.Assumed)
}
