package status

import (
	"fmt"
	"slices"
	"time"
)

// maxCacheWaitMS is the upper bound of proxy.shared_cache_wait.
const maxCacheWaitMS = 1000

func (f *finder) findSlowController() {
	if nodes, ms := f.delayedNodes(func(n *Node) int64 { return n.ControllerDelayMS }); ms > 0 {
		f.found = append(f.found, delayProblem("controller_slow", nodes, ms))
	}
	if ms := f.doc.WriteDelayMS; ms > 0 {
		f.found = append(f.found, delayProblem("store_slow", nil, ms))
	}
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
