package items

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"
)

// maxGroups bounds the groups of a route. The least recently used one makes room.
const maxGroups = 128

// Group is a hash of all that requests have in common which differ only in their ids.
type Group [sha256.Size]byte

// Wanted remembers when callers last wanted the ids that the provider has returned. Other ids take no
// room. The zero value is ready, and safe for concurrent use.
type Wanted struct {
	mu     sync.Mutex
	groups map[Group]*recency
}

type recency struct {
	used int64
	// The values are pointers because an assignment would replace the key by a part of a long query.
	ids map[string]*int64
}

// newestFirst breaks ties by id, so that equal traffic gives equal requests.
func (r *recency) newestFirst() []string {
	return slices.SortedFunc(maps.Keys(r.ids), func(a, b string) int {
		return cmp.Or(cmp.Compare(*r.ids[b], *r.ids[a]), cmp.Compare(a, b))
	})
}

// Touch notes that a caller wants the ids.
func (w *Wanted) Touch(g Group, ids []string, now int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.groups[g]
	if r == nil {
		return
	}
	r.used = now
	for _, id := range ids {
		if at := r.ids[id]; at != nil {
			*at = now
		}
	}
}

// Learn adds the items that the provider has returned, and keeps the most recently wanted ones.
func (w *Wanted) Learn(g Group, all []Item, most int, now int64) {
	if !slices.ContainsFunc(all, func(item Item) bool { return len(item.Value) > 0 }) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.open(g)
	r.used = max(r.used, now)
	for _, item := range all {
		if at := r.ids[item.ID]; at != nil {
			*at = max(*at, now-item.Idle)
		} else if len(item.Value) > 0 {
			r.ids[strings.Clone(item.ID)] = new(now - item.Idle)
		}
	}
	if len(r.ids) > most {
		for _, id := range r.newestFirst()[most:] {
			delete(r.ids, id)
		}
	}
}

func (w *Wanted) open(g Group) *recency {
	if r := w.groups[g]; r != nil {
		return r
	}
	if w.groups == nil {
		w.groups = map[Group]*recency{}
	}
	if len(w.groups) == maxGroups {
		delete(w.groups, slices.MinFunc(slices.Collect(maps.Keys(w.groups)), func(a, b Group) int {
			return cmp.Compare(w.groups[a].used, w.groups[b].used)
		}))
	}
	w.groups[g] = &recency{ids: map[string]*int64{}}
	return w.groups[g]
}

// Candidates returns the ids of a group besides the sorted own ones, the most recently wanted first.
// known says when each id of the group was wanted.
func (w *Wanted) Candidates(g Group, own []string) (others []string, known map[string]int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.groups[g]
	if r == nil {
		return nil, nil
	}
	known = make(map[string]int64, len(r.ids))
	for id, at := range r.ids {
		known[id] = *at
	}
	return slices.DeleteFunc(r.newestFirst(), func(id string) bool { return contains(own, id) }), known
}

// Forget removes ids until the provider returns them again.
func (w *Wanted) Forget(g Group, ids ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.groups[g]; r != nil {
		for _, id := range ids {
			delete(r.ids, id)
		}
	}
}
