package ledger

import "apiproxy.internal/shared/quota"

// The pool is the part of the limit that no node holds. It is a token bucket at the leader, whose rate
// and capacity change with every grant and return. Ledger.level is its tokens, and Ledger.unknown is
// withheld for nodes that have not reported since a takeover. standby.go explains loans and overlaps.

// free is the pool's rate and capacity. Both can be negative while nodes hold more than a lowered limit. The
// capacity is also negative if a node has taken back a standby share that another still borrows.
func (l *Ledger) free() quota.Holding {
	former := l.former()
	return quota.Holding{
		Rate:     l.rate - l.held.Rate - l.unknown.Rate - former.Rate,
		Capacity: l.capacity - l.held.Capacity - l.reclaimed - l.unknown.Capacity - former.Capacity,
	}
}

// earning is the rate at which the pool earns, including borrowed standby shares.
func (l *Ledger) earning() int64 {
	if l.params.Window > 0 || l.successor != nil {
		return 0
	}
	return l.free().Rate + l.lent.Rate
}

// accrue adds the tokens that the pool has earned until now. Call it before any share changes.
func (l *Ledger) accrue(now int64) {
	if l.successor != nil {
		l.successor.accrue(now)
	}
	l.advance(now)
}

// advance earns in steps, because the rate changes whenever a loan or an overlap ends.
func (l *Ledger) advance(now int64) {
	for l.at < now {
		to := min(now, max(l.firstLoanEnd, l.at))
		if l.overlaps(l.at) {
			to = min(to, l.overlapUntil)
		} else {
			var earned int64
			earned, l.rest = quota.Earned(l.earning(), to-l.at, l.rest)
			l.level += earned
		}
		l.at = to
		if to >= l.firstLoanEnd {
			l.endLoans(to)
		}
		l.dropOverflow()
	}
}

// dropOverflow drops the tokens that do not fit in the pool.
func (l *Ledger) dropOverflow() {
	room := max(l.free().Capacity, 0)
	if l.overlaps(l.at) {
		room = 0
	}
	l.inheritTokens(room)
	if l.params.Window > 0 && l.successor == nil {
		l.balanceSlots(room)
	} else if l.level >= room {
		l.level, l.rest = room, 0
	}
}

// setHeld sets the upper bound of a node's share.
func (l *Ledger) setHeld(m *member, h quota.Holding) {
	l.count(m, -1)
	m.held = h
	l.count(m, 1)
}

// recount updates Ledger.silent, the capacity held by nodes without an account, and makes divideSmall due.
func (l *Ledger) recount() {
	l.silent = 0
	l.divideAt = 0
	for _, m := range l.order {
		holds := m.held != quota.Holding{}
		if !m.live && holds {
			l.silent += max(m.held.Capacity, m.reclaimable, 1)
		}
	}
}

// earnedAfterLease returns the tokens that a silent node's share of a bucket has earned since its lease
// ended. Nobody can have used them, so the pool gets them. The leader normally notices the end at once, and
// they are few. They matter if its machine was suspended beyond the end of the lease.
func (l *Ledger) earnedAfterLease(m *member, due int64) int64 {
	if m.endless || l.params.Window > 0 || l.free().Rate < 0 {
		return 0
	}
	earned, _ := quota.Earned(m.held.Rate, due-m.until, 0)
	return min(earned, m.guaranteed())
}
