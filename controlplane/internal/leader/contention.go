package leader

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// reportContention takes in which callers compete at a node, and returns how it has to pace them.
// Every node hears of a contended limit, because a caller that goes first may arrive anywhere.
func (l *Leader) reportContention(now time.Time, r *wire.Report) (divisions map[string]quota.Division) {
	at := l.clock(now)
	for name, c := range r.Contention {
		if l.dividers[name] == nil && (l.limits[name] != nil || l.periods.book.Ledger(name) != nil) {
			l.dividers[name] = new(quota.Divider)
		}
		if d := l.dividers[name]; d != nil {
			d.Report(at, r.Node, c)
		}
	}
	for name, d := range l.dividers {
		if _, reported := r.Contention[name]; reported || d.Contended(at) {
			if divisions == nil {
				divisions = map[string]quota.Division{}
			}
			spare, left := l.spare(now, name)
			divisions[name] = d.Division(at, r.Node, spare, left)
		} else if d.Idle(at) {
			delete(l.dividers, name)
		}
	}
	return divisions
}

// spare is what can be taken of a limit or a period, in micro-tokens, and the rest of the period.
func (l *Leader) spare(now time.Time, name string) (amount, left int64) {
	if b := l.periods.book.Ledger(name); b != nil {
		s := b.Status(l.wall(now))
		return min(max(s.Limit-s.Used, 0)*micro(1), quota.MaxCapacity), max(int64(s.End.Sub(l.wall(now))), 0)
	}
	if b := l.limits[name]; b != nil {
		return b.Spare(), 0
	}
	return 0, 0
}
