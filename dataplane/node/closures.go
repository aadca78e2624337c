package node

import (
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// A node remembers over a restart what providers and operators have closed: it may have to
// start without a controller.

// lastingClosure is how long a closure must last to be written down.
const lastingClosure = time.Minute

// restoreClosures closes what was closed when the process before ended.
func (n *Node) restoreClosures() {
	var all []wire.Closure
	for _, c := range n.dir.Closures() {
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
	n.state.Closures().Restore(n.clock(), all)
	n.closed = all
}

// saveClosures writes down what is closed, if something else is than the last time.
func (n *Node) saveClosures() {
	n.saving.Lock()
	defer n.saving.Unlock()
	var all []wire.Closure
	for _, c := range n.state.Closures().All(n.clock()) {
		if c.IsCommand() || c.LeftMS < 0 || c.LeftMS >= lastingClosure.Milliseconds() {
			all = append(all, c)
		}
	}
	if sameClosures(all, n.closed) {
		return
	}
	for _, c := range all {
		if !n.clustered() && c.Stated == 0 && !slices.ContainsFunc(n.closed, func(known wire.Closure) bool { return known.Name == c.Name }) {
			n.log.Warn("temporarily out of use because of the provider's response", "what", c.Name, "reason", c.Reason, "seconds", max(c.LeftMS/1000, 0))
		}
	}
	saved := make([]wire.StoredClosure, len(all))
	for i, c := range all {
		saved[i] = dated(c, time.Now())
	}
	if n.dir.SaveClosures(saved) == nil {
		n.closed = all
	}
}

// dated gives a closure times of day for its durations.
func dated(c wire.Closure, now time.Time) wire.StoredClosure {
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
