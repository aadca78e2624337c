package ledger

import "apiproxy.internal/shared/quota"

// A bucket is empty after a restart although nobody has used it. The ledger sums the tokens that
// requests have really taken, so that the status and refusals can tell the two cases apart.

// recentUse sums the admitted micro-tokens in two consecutive intervals of one refillTime each.
// Older use does not matter, because the bucket has earned it back.
type recentUse struct {
	current, previous int64
	since             int64 // the start of the current interval
}

// advanced returns the sums without the intervals that are too old at now.
func (u recentUse) advanced(now, interval int64) recentUse {
	switch elapsed := now - u.since; {
	case elapsed >= 2*interval:
		return recentUse{since: now}
	case elapsed >= interval:
		return recentUse{previous: u.current, since: u.since + interval}
	}
	return u
}

// refillTime is how long an empty bucket takes to fill, and at least the limit's window. One second
// is added, because reports arrive late.
func (l *Ledger) refillTime() int64 {
	const maxSeconds = 1e6 // The bound prevents an overflow.
	seconds := float64(l.capacity) / quota.Token / (float64(max(l.rate, 1)) / quota.PerSecond)
	return max(int64(min(seconds, maxSeconds)*quota.Second), l.params.Window) + quota.Second
}

// noteUse counts the tokens that a node has admitted since its previous report.
func (l *Ledger) noteUse(now, tokens int64) {
	if tokens > 0 {
		microTokens := min(tokens, quota.MaxCapacity/quota.Token) * quota.Token
		l.use = l.use.advanced(now, l.refillTime())
		l.use.current = min(l.use.current+microTokens, l.capacity)
	}
}

// mostUsed is an upper bound of the micro-tokens that the bucket lacks because of requests.
func (l *Ledger) mostUsed(now int64) int64 {
	use := l.use.advanced(now, l.refillTime())
	return min(use.current+use.previous, l.capacity)
}

// IsRefilling reports whether the bucket is low for a reason other than requests, such as a restart: more
// than half of its tokens are missing, and requests explain less than half of those.
func (l *Ledger) IsRefilling(now int64) bool {
	missing := l.capacity - l.Spare()
	if !l.isInherited && missing <= l.capacity/2 { // A shortcut: this runs for every limit in every tick.
		return false
	}
	used := l.mostUsed(now)
	// Soon after a takeover, a request can be refused although the bucket is half full, because its few tokens are
	// at other nodes. So count it as empty during the warm-up, or for one refill time if it is unused.
	age := now - l.began
	if l.isInherited && (age < warmUp+quota.Second || (used == 0 && age < l.refillTime())) {
		missing = l.capacity
	}
	return missing > l.capacity/2 && used < missing/2
}
