package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// trial lets one request through from time to time when only the provider's counters or its cap say
// that the window is spent, as a half-open circuit breaker does. A response may be wrong or the
// plan may have grown, and without another request nothing would ever correct it.
//
// A trial is first scheduled (at is set), and then waits for its request (allowance is above 0).
type trial struct {
	// at is when the next trial is due. It is zero if none is scheduled.
	at time.Time
	// count is the number of trials so far. The interval between them grows with it.
	count int
	// allowance is the amount that may be spent beyond the provider's figure. The cluster's own count
	// still stays within the configured limit.
	allowance int64
	// spent is Ledger.spent at the time when the allowance was given.
	spent int64
	// probed is true if the figure came from a usage probe. The next probe corrects it at no
	// cost, so no trial is needed.
	probed bool
}

// reviewTrial schedules trials, and frees the cost of one request when one is due.
func (l *Ledger) reviewTrial(now time.Time) {
	t := &l.trial
	missing := l.usual() - (l.params.Limit - l.used())
	switch {
	// No trial if a request fits, if our own count refuses it too, after a probe, or under a former name.
	case missing <= 0, missing > l.period.Counted+l.carried.counted+l.params.Capped, t.probed, l.retired:
		*t = trial{probed: t.probed}
	case t.allowance > 0 && l.spent() <= t.spent: // No request has used the allowance yet.
		t.allowance = missing
	case t.at.IsZero():
		t.at, t.allowance = now.Add(quota.TrialInterval(t.count)), 0
	case !now.Before(t.at):
		t.at, t.allowance, t.spent = time.Time{}, missing, l.spent()
		t.count++
	}
}

// TryNow makes a trial due, if only the provider's counters keep the window spent.
func (l *Ledger) TryNow(now time.Time) {
	l.trial.at, l.trial.count = now, 0
	l.advance(now)
}
