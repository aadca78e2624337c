package serving

// HasOrder reports whether the upstreams can be compared. Those that take only WebSockets cannot: no report works.
func (s *State) HasOrder() bool {
	return !s.isAlone() && (s.HasHead() || s.term.Began != 0) && s.upstream(s.Serving()).report.headlessUntil == Never
}

// FindOrder asks each upstream for its first report, and reports whether HasOrder is final without another one.
func (s *State) FindOrder(now int64) (isKnown bool) {
	isKnown = true
	for _, name := range s.usable {
		if r := &s.upstream(name).report; !s.HasOrder() && r.failedAt == Never && r.Height == 0 && r.headlessUntil == Never {
			r.request(now)
			isKnown = false
		}
	}
	return isKnown
}

// IsAheadOfOthers reports whether another node could serve a read from below a block that an upstream has just named.
func (s *State) IsAheadOfOthers(now int64, block uint64) bool {
	return !s.isAlone() && (now < s.knownAt || block > s.Height(s.Serving()))
}
