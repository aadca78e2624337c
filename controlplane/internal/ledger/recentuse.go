package ledger

import "apiproxy.internal/shared/quota"

// recentUse is what nodes have admitted in the last one or two refill times. A restart also empties
// a limit, and neither the status nor a refusal may call that use.
type recentUse struct {
	current, previous int64 // micro-tokens
	since             int64 // when current began
}

// at returns the sums as they are at now.
func (u recentUse) at(now, span int64) recentUse {
	switch elapsed := now - u.since; {
	case elapsed >= 2*span:
		return recentUse{since: now}
	case elapsed >= span:
		return recentUse{previous: u.current, since: u.since + span}
	}
	return u
}

// refillTime is how long the limit takes to fill, with a second for reports.
func (l *Ledger) refillTime() int64 {
	const longest = 1e6 // seconds
	seconds := float64(l.capacity) / quota.Token / (float64(max(l.rate, 1)) / quota.PerSecond)
	return max(int64(min(seconds, longest)*quota.Second), l.params.Window) + quota.Second
}

// noteUse counts the tokens that a node has admitted since its previous report.
func (l *Ledger) noteUse(now, tokens int64) {
	if tokens > 0 {
		l.use = l.use.at(now, l.refillTime())
		l.use.current = min(l.use.current+min(tokens, quota.MaxCapacity/quota.Token)*quota.Token, l.capacity)
	}
}

// mostUsed is the most that the limit can lack because of requests.
func (l *Ledger) mostUsed(now int64) int64 {
	use := l.use.at(now, l.refillTime())
	return min(use.current+use.previous, l.capacity)
}

// IsRefilling reports whether the limit is nearly empty, and requests explain less than half of that.
func (l *Ledger) IsRefilling(now int64) bool {
	lack := l.capacity - l.Spare()
	isTakingOver := l.isInherited && now-l.began < l.refillTime()
	isWarmingUp := l.isInherited && now-l.began < warmUp+quota.Second
	if isWarmingUp || (isTakingOver && l.mostUsed(now) == 0) { // What there is may be at another node.
		lack = l.capacity
	}
	return lack > l.capacity/2 && l.mostUsed(now) < lack/2
}
