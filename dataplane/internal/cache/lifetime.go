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

// servedAge is the age up to which a copy may be served while the provider works. Pacing counts with
// its highest age, because the present one may have been higher a moment ago.
func (r *Rules) servedAge(m *Meta, w *Directives) int64 {
	age := max(m.Lifetime+m.WhileRevalidate, min(m.Lifetime, maxStretched)*w.Stretch)
	if mayPace(m, w) {
		age = max(age, r.MaxPacedAge)
	}
	return age
}

// WantsNewer reports whether the caller asks for a newer response than an ordinary fresh one.
func (r *Rules) WantsNewer(w *Directives) bool {
	limitsAge := w.maxAge != absent && second*w.maxAge < max(int64(r.TTL), w.Lifetime)
	return w.NoCache || w.pragmaNoCache || w.minFresh > 0 || limitsAge
}

// IgnoreNoCache drops the caller's no-cache, and max-age=0, which browsers send in its place.
func (w *Directives) IgnoreNoCache() {
	w.NoCache = false
	w.pragmaNoCache = false
	if w.maxAge == 0 {
		w.maxAge = absent
	}
}
