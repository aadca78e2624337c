package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// Nodes learn of a rename at different times, so a renamed limit has a ledger for each name. Together
// they must stay within the limit: the former ledger grants nothing more, and its successor gets the
// shares that nodes return.

// Succeed makes this ledger the successor of former.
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

// Resume marks the ledger's name as current, which undoes a rename.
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

// Moved records that a node runs the revision with the new name, so its former share can be recalled.
func (l *Ledger) Moved(id string) {
	if m := l.members[id]; m != nil {
		m.moved = l.successor != nil
	}
}

// former is the most that nodes can hold under former names.
func (l *Ledger) former() (sum quota.Holding) {
	for _, x := range l.formers {
		sum.Rate += min(x.held.Rate+x.unknown.Rate, l.rate)
		sum.Capacity += min(x.held.Capacity+x.reclaimed+x.lentCapacity()+x.unknown.Capacity, l.capacity)
	}
	return sum
}

// lentCapacity is the capacity that the pool has on loan from standby shares, less the part that their
// owners hold themselves.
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

// inheritTokens moves tokens from the pools of former names into this one, as far as they fit, or drops them if the
// shape or the window's length has changed too. A former pool keeps the rest, up to its lentCapacity, until the
// nodes give up their former standby shares.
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

// Spent is how many micro-tokens the bucket lacks, according to the nodes' last reports.
func (l *Ledger) Spent(now int64) int64 {
	l.accrue(now)
	return max(l.capacity-l.level-l.inHand, 0)
}

// Spend takes micro-tokens out of the pool, as far as it has them; the nodes keep theirs. When an edit
// merges two windows or swaps their names, the leader charges each new name with the Spent of the old one.
func (l *Ledger) Spend(now, tokens int64) {
	l.accrue(now)
	l.level, l.initial = max(l.level-tokens, 0), max(min(l.initial, l.capacity)-tokens, 0)
}
