package turn

import "apiproxy.internal/dataplane/internal/cache"

// keeps reports whether a stored copy (held) stays in place of one that has arrived. It stays if it has newer data,
// unless it can no longer be served and the other can: every request would then be a miss.
func (t *Turn) keeps(held, arrived *cache.Meta, now int64) bool {
	if held.ReadAt() <= arrived.ReadAt() {
		return false
	}
	ordinary := t.plan.Cache.Directives(t.request.Method, nil)
	ordinary.Lifetime = t.Directives.Lifetime
	ordinary.PacedAge = t.Directives.PacedAge
	return t.plan.Cache.Evaluate(held, &ordinary, now).Use != cache.Questioned ||
		t.plan.Cache.Evaluate(arrived, &ordinary, now).Use == cache.Questioned
}

// isOutdated reports whether t.entry must not be stored, because a refresh (refresh.go) has ended it or the store
// has a copy with newer data.
func (t *Turn) isOutdated() bool {
	if t.kind == &t.batch {
		return false // The chain orders the results of calls.
	}
	t.hasNewer = false
	t.store.Get(t.key[:t.resource], (*newerFinder)(t), t.entry.meta.Stored, nil, nil)
	return t.hasNewer || t.isRefreshed(t.entry.head)
}

// newerFinder is a Turn that searches the store for a copy with newer data than its entry; see keeps.
type newerFinder Turn

// Choose implements store.Chooser. It chooses nothing, so that nothing is copied.
func (f *newerFinder) Choose(entry, head []byte) (rank int64, ok bool) {
	t := (*Turn)(f)
	held, _, valid := cache.ParseHead(head)
	if valid && string(entry) == string(t.entry.key) && !t.isRefreshed(head) {
		t.hasNewer = !t.wasRequestedAfter(&held) && t.keeps(&held, &t.entry.meta, t.entry.meta.Stored)
	}
	return 0, false
}

// wasRequestedAfter reports whether the response has newer data than a stored copy whatever its Date:
// the request was sent after the copy had arrived, and no cache on the way has served it.
func (t *Turn) wasRequestedAfter(held *cache.Meta) bool {
	return t.answer.Head != nil && t.answer.Asked >= held.Stored && cache.StatedAge(t.answer.Head.Fields) == 0
}

// prefersOwn reports whether this node's copy stays in place of another node's.
func (t *Turn) prefersOwn(own *cache.Meta, head []byte, now int64) bool {
	other, _, _ := cache.ParseHead(head)
	if own.Outdated { // The shared cache has recorded the writes that this node has missed, so its copy is valid.
		return own.ReadAt() > other.ReadAt()+sameResponse
	}
	if t.kind != &t.batch && other.ReadAt() > own.ReadAt() {
		return !t.keeps(&other, own, now)
	}
	return own.Stored >= other.Stored || (t.kind != &t.batch && t.keeps(own, &other, now))
}

// findNewer reports whether the caller gets the stored copy, because the provider's response has older data.
func (t *Turn) findNewer(now int64) bool {
	if !t.hasNewer || t.answer.Streamed || t.answer.status() != 200 {
		return false
	}
	t.kind.find(t, now)
	s := &t.Stored
	return s.Found && s.Meta.Status == 200 && s.Meta.ReadAt() > t.entry.meta.ReadAt()
}
