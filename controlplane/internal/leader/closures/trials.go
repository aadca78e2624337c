package closures

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// A provider may lift a closure (suspension) early. Occasional trial requests find that out.

// halfOpen reports whether the closure is in force and trials may end it. An operator's closure gets no trials.
func (c *closed) halfOpen(now time.Time) bool { return c.holds(now) && !c.IsCommand() }

func trialTime(now time.Time, c wire.Closure) time.Time {
	return now.Add(time.Duration(min(c.TrialMS, quota.MaxRetryAfter.Milliseconds())) * time.Millisecond)
}

// Claim lets a node's process send the due trials of the named closures, and schedules the next ones. If the node
// never sends one, the next comes an interval later, so claims are never revoked.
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

// Reopen ends a provider's closure, and reports whether there was one.
func (s *Closures) Reopen(now time.Time, name string) bool {
	if c, ok := s.all[name]; !ok || !c.halfOpen(now) {
		return false
	}
	s.all[name] = closed{Name: name, Generation: s.next(), Since: now.UTC().Round(0), opened: true}
	s.applied = s.decided
	return true
}
