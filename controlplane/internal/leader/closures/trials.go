package closures

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// halfOpen reports whether trials may open the closure. What an operator closed is never tried.
func (c *closed) halfOpen(now time.Time) bool { return c.holds(now) && !c.IsCommand() }

func trialTime(now time.Time, c wire.Closure) time.Time {
	return now.Add(time.Duration(min(c.TrialMS, quota.MaxRetryAfter.Milliseconds())) * time.Millisecond)
}

// Claim lets a node's process send the trials that are due, and schedules the next ones. A
// trial that is lost costs one interval, so there is nothing to take back.
func (s *Closures) Claim(now time.Time, incarnation string, names []string) (granted bool) {
	for _, name := range names {
		if c, ok := s.all[name]; ok && c.halfOpen(now) && c.trialAt.Sub(now) <= slack {
			c.trials++
			c.Generation, c.Trier, c.trialAt = s.next(), incarnation, now.Add(quota.TrialInterval(c.trials))
			s.all[name], granted = c, true
		}
	}
	return granted
}

// Reopen opens what a provider has closed, and reports whether it was closed.
func (s *Closures) Reopen(now time.Time, name string) bool {
	if c, ok := s.all[name]; !ok || !c.halfOpen(now) {
		return false
	}
	s.all[name] = closed{Closure: wire.Closure{Name: name, Generation: s.next(), Since: now.UTC().Round(0)}, opened: true}
	s.applied = s.decided
	return true
}
