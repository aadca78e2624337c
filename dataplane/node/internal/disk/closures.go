package disk

import (
	"slices"
	"sync"
	"time"

	"apiproxy.internal/shared/wire"
)

// A node remembers over a restart what providers and operators have closed: it may have to
// start without a controller.

// lastingClosure is how long a closure must last to be written down.
const lastingClosure = time.Minute

// Closures are the stored closures. Save is safe for simultaneous use.
type Closures struct {
	Inputs
	Standalone bool // No controller reports new closures, so they are logged.

	saving sync.Mutex
	closed []wire.Closure // as written down; guarded by saving
}

// Restore closes what was closed when the process before ended.
func (s *Closures) Restore() error {
	saved, err := s.Dir.Closures(s.Standalone)
	if err != nil {
		return err
	}
	var all []wire.Closure
	for _, c := range saved {
		if !c.Until.IsZero() {
			c.LeftMS = time.Until(c.Until).Milliseconds()
		}
		if !c.TrialAt.IsZero() {
			c.TrialMS = max(time.Until(c.TrialAt).Milliseconds(), 1)
		}
		if c.LeftMS != 0 && (c.Until.IsZero() || c.LeftMS > 0) {
			all = append(all, c.Closure)
		}
	}
	s.State.Closures().Restore(s.Clock(), all)
	s.closed = all
	return nil
}

// Save writes down what is closed, if something else is than the last time.
func (s *Closures) Save() {
	s.saving.Lock()
	defer s.saving.Unlock()
	var all []wire.Closure
	for _, c := range s.State.Closures().All(s.Clock()) {
		if c.IsCommand() || c.LeftMS < 0 || c.LeftMS >= lastingClosure.Milliseconds() {
			all = append(all, c)
		}
	}
	if sameClosures(all, s.closed) {
		return
	}
	for _, c := range all {
		if s.Standalone && c.Stated == 0 && !slices.ContainsFunc(s.closed, func(known wire.Closure) bool { return known.Name == c.Name }) {
			s.Log.Warn("temporarily out of use because of the provider's response", "what", c.Name, "reason", c.Reason, "seconds", max(c.LeftMS/1000, 0))
		}
	}
	saved := make([]wire.StoredClosure, len(all))
	for i, c := range all {
		saved[i] = Dated(c, time.Now())
	}
	if s.Dir.SaveClosures(saved) == nil {
		s.closed = all
	}
}

// Dated gives a closure times of day for its durations.
func Dated(c wire.Closure, now time.Time) wire.StoredClosure {
	after := func(ms int64) (at time.Time) {
		if ms > 0 {
			at = now.Add(time.Duration(ms) * time.Millisecond).UTC().Round(time.Millisecond)
		}
		return at
	}
	return wire.StoredClosure{Closure: c, Until: after(c.LeftMS), TrialAt: after(c.TrialMS)}
}

// sameClosures compares two lists of which the second is older: what was closed goes on for
// a shorter time.
func sameClosures(now, before []wire.Closure) bool {
	if len(now) != len(before) {
		return false
	}
	for i := range now {
		if now[i].Name != before[i].Name || now[i].Stated != before[i].Stated || now[i].Configured != before[i].Configured || !now[i].Since.Equal(before[i].Since) || now[i].LeftMS > before[i].LeftMS || now[i].TrialMS > before[i].TrialMS || (now[i].LeftMS < 0) != (before[i].LeftMS < 0) {
			return false
		}
	}
	return true
}
