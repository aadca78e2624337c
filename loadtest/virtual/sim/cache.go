package sim

import (
	"slices"
	"strconv"

	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/wire"
)

// keepResponse stores the response to a request. Of a node's cache only the age counts.
func (n *node) keepResponse() {
	if n.oldest == 0 {
		n.oldest = n.w.now
	}
}

// HearPurges is for the cache that nodes share, which is not simulated.
func (n *node) HearPurges([]wire.Purge) {}

// Purge empties the cache: at once if that is small, else after a while.
func (n *node) Purge(_ wire.Purge, _ bool) (entries int, done bool) {
	if n.oldest == 0 {
		return 0, true
	}
	w, inc := n.w, n.incarnation
	w.after(1+w.random.Int64N(20*ms), func() {
		if n.incarnation == inc {
			w.tellMember(n, func(now int64) { n.oldest = 0; n.member.Purged(now, 1) })
		}
	})
	return 0, false
}

// Purge orders a purge of everything, if a leader can store it.
func Purge(w *World) {
	l := w.newest()
	w.handle(&l.process, func() {
		if !w.leads(l) {
			return
		}
		id := strconv.Itoa(len(w.store.ordered) + 1)
		list := append(slices.Clone(w.store.purges), wire.Purge{ID: id})
		w.store.purges = list[max(0, len(list)-wire.MaxPurges):]
		w.store.ordered[id] = w.now
		l.core.Purge(l.time(), w.store.purges)
	})
}

// purged looks at what the leader says of the last purge: a node that has done it has
// nothing older.
func (w *World) purged() {
	l := w.newest()
	if len(w.store.purges) == 0 || !l.up {
		return
	}
	last := w.store.purges[len(w.store.purges)-1].ID
	for _, p := range l.core.Purging(l.time(), last) {
		n := w.find(p.Node)
		if p.Done && n.up && n.oldest != 0 && n.oldest < w.store.ordered[last] {
			w.fail("purge", "%s has done purge %s, and has what is older", n.id, last)
		}
	}
}

// unpurged reports who has not done the last purge by the end of a run.
func (w *World) unpurged() {
	if len(w.store.purges) == 0 {
		return
	}
	last := w.store.ordered[w.store.purges[len(w.store.purges)-1].ID]
	for _, n := range w.nodes {
		if n.up && n.oldest != 0 && n.oldest < last {
			w.fail("purge", "%s has not forgotten what was purged", n.id)
		}
	}
}

var _ data.Effects = (*node)(nil)
