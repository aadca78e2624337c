package status

import (
	"fmt"
	"slices"
	"time"
)

// maxCacheWaitMS is the upper bound of proxy.shared_cache_wait.
const maxCacheWaitMS = 1000

func (f *finder) findSlowController() {
	before := len(f.found)
	if nodes, ms := f.delayedNodes(func(n *Node) int64 { return n.ControllerDelayMS }); ms > 0 {
		f.found = append(f.found, delayProblem("controller_slow", nodes, ms))
	}
	if ms := f.doc.WriteDelayMS; ms > 0 {
		f.found = append(f.found, delayProblem("store_slow", nil, ms))
	}
	// Nodes take a leader that stalls for absent, and report no delay.
	isDelayed := len(f.found) > before || slices.ContainsFunc(f.doc.Nodes, func(n Node) bool { return n.State != Gone && n.Mode == Holding })
	hasSteppedDown := slices.ContainsFunc(f.doc.Controllers, func(c Controller) bool { return c.SteppedDown && c.DelayMS > 0 })
	if isDelayed || hasSteppedDown { // Distant controllers that delay nothing may stay.
		f.add("one_controller_slow", f.controllerToStop())
	}
}

// controllerToStop has the address of the one slow controller, if the others can go on without it.
func (f *finder) controllerToStop() []string {
	all := f.doc.Controllers
	if len(all) < 3 || slices.ContainsFunc(f.doc.Stores, func(s Store) bool { return s.State == StoreAway }) {
		return nil
	}
	var slow, others []string
	for _, c := range all {
		if c.DelayMS > 0 {
			slow = append(slow, c.Address)
		} else {
			others = append(others, c.Address)
		}
	}
	switch {
	case len(slow) == 1:
		return slow
	case len(others) == 1: // A leader that finds all followers slow is the slow one.
		return others
	}
	return nil
}

// lacksOnlyShares reports whether a limit's refusals are all for lack of a share. Raising it would not help.
func (f *finder) lacksOnlyShares(limit string) bool {
	providers, usedUp := []string{limit}, "per_provider"
	if limit == "global" {
		providers, usedUp = f.names, "global"
	}
	had := func(cause string) bool {
		return slices.ContainsFunc(providers, func(name string) bool {
			return slices.ContainsFunc(f.doc.Providers[name].Outcomes.Causes, func(c Cause) bool { return c.Cause == cause })
		})
	}
	return had("no_share") && !had(usedUp)
}

// findSharedCache adds one problem for all nodes, so that it is posted once.
func (f *finder) findSharedCache() {
	slow, ms := f.delayedNodes(func(n *Node) int64 { return n.SharedCacheDelayMS })
	if ms > 0 {
		// A miss needs up to five round trips: a lookup, three for the claim, and another lookup.
		// Two more cover jitter, and that each step uses whole tenths of the wait.
		wait := min((7*ms+9)/10*10, maxCacheWaitMS)
		p := delayProblem("shared_cache_slow", slow, ms)
		p.Command = fmt.Sprint("apiproxy config set proxy.shared_cache_wait ", time.Duration(wait)*time.Millisecond)
		f.found = append(f.found, p)
	}
	down := slices.DeleteFunc(slices.Clone(f.doc.SharedCacheDown), func(id string) bool { return slices.Contains(slow, id) })
	if len(down) > 0 {
		p := newProblem("shared_cache_down")
		p.Nodes = down
		f.found = append(f.found, p)
	}
}

// delayedNodes returns the nodes that report a delay, and the longest delay.
func (f *finder) delayedNodes(delay func(*Node) int64) (ids []string, longest int64) {
	for i := range f.doc.Nodes {
		if n := &f.doc.Nodes[i]; n.State != Gone && delay(n) > 0 {
			ids = append(ids, n.ID)
			longest = max(longest, delay(n))
		}
	}
	return ids, longest
}

func delayProblem(kind string, nodes []string, ms int64) Problem {
	p := newProblem(kind)
	p.Nodes, p.Detail = nodes, fmt.Sprintf("(%d ms)", ms)
	return p
}
