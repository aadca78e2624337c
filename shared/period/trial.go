package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// trial keeps a window half-open that is spent only by a provider's counters. One response may
// be wrong, and without another request nothing would ever correct it.
type trial struct {
	at        time.Time // of the next one; zero = none is scheduled
	count     int
	allowance int64 // what may be spent beyond the counters' figure; our own count keeps the limit
	spent     int64 // when the allowance was given
	probed    bool  // a usage probe has told the figure, and will tell it again for free
}

// reviewTrial schedules trials, and frees the cost of one request when one is due.
func (l *Ledger) reviewTrial(now time.Time) {
	t := &l.trial
	missing := l.usual() - (l.params.Limit - l.used())
	switch {
	case missing <= 0, missing > l.period.Counted+l.carried.counted, t.probed, l.retired:
		*t = trial{probed: t.probed}
	case t.allowance > 0 && l.spent() <= t.spent: // no request has come yet
		t.allowance = missing
	case t.at.IsZero():
		t.at, t.allowance = now.Add(quota.TrialInterval(t.count)), 0
	case !now.Before(t.at):
		t.at, t.allowance, t.spent = time.Time{}, missing, l.spent()
		t.count++
	}
}

// TryNow makes a trial due, if the provider's counters are all that keeps the window spent.
func (l *Ledger) TryNow(now time.Time) {
	l.trial.at, l.trial.count = now, 0
	l.advance(now)
}
