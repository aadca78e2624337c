package cache

// staleOnArrival is for how long a response is reused that the provider's own cache has served
// beyond its lifetime. An immediate second request would pay for the same copy.
const staleOnArrival = 5 * second

// reusesStale reports whether staleOnArrival applies. The configuration has to allow stale
// responses (RFC 9111 §4.2.4).
func (r *Rules) reusesStale(m *Meta, a *Answer) bool {
	allowed := r.Mode == Default && r.IgnoreMustRevalidate
	return allowed && m.Lifetime > 0 && m.InitialAge >= m.Lifetime && has(a.dated(), "age")
}

// mayPace is false for what must be current: a response that was never fresh, or a route whose
// configured lifetime is a second or less.
func mayPace(m *Meta, w *Directives) bool {
	return m.Lifetime > 0 && (w.Lifetime == 0 || w.Lifetime > second)
}

// IgnoreNoCache drops the caller's no-cache, and max-age=0, which browsers send in its place.
func (w *Directives) IgnoreNoCache() {
	w.NoCache = false
	if w.maxAge == 0 {
		w.maxAge = absent
	}
}
