package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// A renamed window has a ledger for each name, because nodes learn of the new one at different
// times. The former one grants nothing any more, and the new one gets what it takes back.

// Succeed makes this ledger continue another.
func (l *Ledger) Succeed(now int64, former *Ledger) {
	l.Resume(now)
	former.accrue(now)
	l.level, l.initial, l.cooling = 0, 0, quota.Uses{}
	l.formers = slices.Concat(l.formers, former.formers, []*Ledger{former})
	former.formers, former.cooling, former.turns = nil, quota.Uses{}, nil
	for _, x := range l.formers {
		x.successor = l
	}
	l.dropOverflow()
}

// Resume says that the ledger's name is in force, also if it was a former one.
func (l *Ledger) Resume(now int64) {
	l.accrue(now)
	if next := l.successor; next != nil {
		next.formers = slices.DeleteFunc(next.formers, func(x *Ledger) bool { return x == l })
		l.successor = nil
		for _, m := range l.order {
			m.moved = false
		}
	}
}

// Moved says that a node runs a revision in which the ledger's name is a former one.
func (l *Ledger) Moved(id string) {
	if m := l.members[id]; m != nil {
		m.moved = l.successor != nil
	}
}

// former is what nodes can be holding under former names.
func (l *Ledger) former() (sum quota.Holding) {
	for _, x := range l.formers {
		sum.Rate += min(x.held.Rate+x.unknown.Rate, l.rate)
		sum.Capacity += min(x.held.Capacity+x.reclaimed+x.lentCapacity()+x.unknown.Capacity, l.capacity)
	}
	return sum
}

// lentCapacity is the capacity of standby shares that is in the pool.
func (l *Ledger) lentCapacity() (sum int64) {
	if l.lent.Capacity == 0 {
		return 0
	}
	for _, m := range l.order {
		if m.lentUntil != 0 {
			sum += max(m.reclaimable-m.held.Capacity, 0)
		}
	}
	return sum
}

// inheritTokens takes over those of former names, as far as there is room. Only tokens in the
// room of standby shares may stay behind: that room is not this ledger's yet.
func (l *Ledger) inheritTokens(room int64) {
	for _, x := range l.formers {
		x.advance(l.at)
		tokens := min(x.level, max(room-l.level-l.cooling.Total(), 0))
		if x.params.Window == l.params.Window {
			l.level += tokens
		}
		x.level = min(x.level-tokens, x.lentCapacity())
	}
}

// Spent is how many micro-tokens the limit is from full, by the nodes' last reports.
func (l *Ledger) Spent(now int64) int64 {
	l.accrue(now)
	return max(l.capacity-l.level-l.inHand, 0)
}

// Spend takes micro-tokens out of the pool, for windows that are merged or exchange their names.
func (l *Ledger) Spend(now, tokens int64) {
	l.accrue(now)
	l.level, l.initial = max(l.level-tokens, 0), max(min(l.initial, l.capacity)-tokens, 0)
}
