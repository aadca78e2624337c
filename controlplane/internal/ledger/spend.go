package ledger

// Spent is how many micro-tokens the limit is from full, by the nodes' last reports.
func (l *Ledger) Spent(now int64) int64 {
	l.accrue(now)
	s := l.Status(now)
	return max(l.capacity-s.Level-s.InHand, 0)
}

// Spend takes micro-tokens out of the pool, so that a renamed window does not begin full.
func (l *Ledger) Spend(now, tokens int64) {
	l.accrue(now)
	l.level, l.initial = max(l.level-tokens, 0), max(min(l.initial, l.capacity)-tokens, 0)
}
