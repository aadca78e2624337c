package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// A sliding window must never reuse a slot within its length, even if the slot moves between nodes. The
// ledger counts a free slot as a token, and a taken one as capacity without a token. Nothing is earned.
// Only free slots are granted. Slots that reach the pool without being reported as free, such as a crashed
// node's, count as just used. Ledger.level has the pool's free slots, and Ledger.cooling its taken ones.
//
// A node's reserve is the number of slots that it may keep, normally its standby share (standby.go). The
// leader recalls slots by lowering it. turns.go has the waiting requests.

// balanceSlots makes the pool's free and taken slots add up to its capacity, room.
func (l *Ledger) balanceSlots(room int64) {
	l.level += l.cooling.Expire(l.at)
	gap := room - l.level - l.cooling.Total()
	if gap >= 0 {
		l.cooling.Add(quota.FreeAt(l.at, l.params.Window), gap)
		return
	}
	free := min(-gap, l.level)
	l.level -= free
	l.cooling.Cut(-gap - free)
}

// moveSlots sets the reserves after m has reported, and refills m's share unless requests are waiting.
func (l *Ledger) moveSlots(m *member) {
	m.nextReserve = m.nextStandby
	if len(l.turns) > 0 || l.recalling {
		l.recallSlots()
	}
	if len(l.turns) == 0 && !m.mayUseStandby() {
		l.grant(m, min(m.nextStandby-m.held.Capacity, l.level))
	}
}

// recallSlots lowers the reserves of nodes that can spare slots, until the waiting requests are covered. It
// recalls free slots first. For queued requests it also recalls taken ones, which return once they are free.
//
// Busy nodes spare nothing, so a queued request that costs more than its node's share would starve. For the first
// such request, all other nodes give up the same fraction of their shares: its cost divided by largestServable.
func (l *Ledger) recallSlots() {
	shortfall, anyQueued := -l.level, false
	var large *member
	for _, m := range l.turns {
		shortfall = min(shortfall+m.shortfall, l.capacity)
		anyQueued = anyQueued || m.waiting
		if m.waiting && large == nil && len(m.unpaid) > 0 && m.unpaid[0] > m.nextStandby && m.unpaid[0] <= l.largestServable() {
			large = m
		}
	}
	l.recalling = len(l.turns) > 0
	for _, m := range l.order {
		m.nextReserve = m.nextStandby
		if large != nil && m != large { // Each gives up the same fraction.
			kept := 1 - float64(large.unpaid[0])/float64(l.largestServable())
			m.nextReserve = l.roundDown(int64(float64(m.nextStandby) * kept))
		}
		shortfall -= l.lowerReserve(m, min(m.balance, shortfall))
	}
	for _, m := range l.order {
		if anyQueued {
			shortfall -= l.lowerReserve(m, shortfall)
		}
		if m.nextReserve < min(m.lastSent.Reserve, m.balance) { // It has free slots to return.
			l.recallEnd = l.at + absentAfter
		}
		if m.live && m.nextReserve != m.lastSent.Reserve {
			l.markForResponse(m)
		}
	}
}

// lowerReserve lowers the reserve of a node that can spare slots, and returns by how much.
func (l *Ledger) lowerReserve(m *member, most int64) int64 {
	has := min(m.nextReserve, m.held.Capacity)
	most = min(most, has)
	if most <= 0 || l.needsOwnSlots(m) || !m.live || l.at-m.heard > absentAfter {
		return 0
	}
	m.nextReserve = has - most
	return most
}

// needsOwnSlots reports whether a node's requests can use its slots. A request without max_wait that
// costs more than all free slots must not keep them from cheaper requests.
func (l *Ledger) needsOwnSlots(m *member) bool {
	if m.waiting || m.balance < 0 || len(m.unpaid) == 0 {
		return m.lacksTokens()
	}
	return slices.Min(m.unpaid) <= l.Spare()
}

// nextSlot is the time until a slot becomes free in the pool or at a node other than m; 0 if none is
// taken.
func (l *Ledger) nextSlot(now int64, m *member) int64 {
	next := l.cooling.When(1)
	for _, x := range l.order {
		if x != m && x.slotFreeAt != 0 && now-x.heard <= absentAfter {
			next = min(next, x.slotFreeAt)
		}
	}
	if next == quota.Forever {
		return 0
	}
	return max(next-now, 1)
}

// An edit can change a limit's shape, from a bucket to a sliding window or back. Nodes never hold both at
// once: the leader recalls all of the old shape before it grants the new one.

// switching reports whether the old shape is still being recalled. Once all is back, it applies the new
// one. While a silent or unheard node may hold a part, the recall could not finish, so the old shape goes
// on serving and the result is false.
func (l *Ledger) switching(now int64) bool {
	want, was := l.configured.Window, l.params.Window
	if want == was || l.silent > 0 || l.unknown != (quota.Holding{}) {
		return false
	}
	if l.held != (quota.Holding{}) || l.guaranteed > 0 || l.cooling.Total() > 0 {
		return true
	}
	l.setShape(now, want)
	if was == 0 {
		// The bucket's missing tokens become taken slots. Free them gradually at the new rate, as a bucket would
		// earn them.
		const steps = 32
		step, _ := quota.Earned(l.rate, want/steps, 0)
		for i := range int64(steps) {
			l.cooling.Add(now+(i+1)*want/steps, min(step, l.free().Capacity-l.level-l.cooling.Total()))
		}
	}
	l.dropOverflow()
	return l.raised > l.confirmed // A higher limit waits for the renewal of the leader's lock.
}

// setShape makes the limit a sliding window of the given length or, with 0, a bucket.
func (l *Ledger) setShape(now, window int64) {
	p := l.configured
	p.Window, l.cooling = window, quota.Uses{}
	l.setParams(now, p)
}

// adoptShape learns the shape in force from a node's report after a takeover, because the previous leader
// may not have finished a change of shape. It returns false if the node holds another shape and cannot be
// believed: it is no longer unheard, or other nodes hold shares already.
func (l *Ledger) adoptShape(m *member, r quota.Report) bool {
	holds := r.Holding() != quota.Holding{} || r.Standby > 0
	switch {
	case r.Window == l.params.Window, !holds:
	case !m.unheard || l.held != (quota.Holding{}):
		return false
	default:
		l.level = 0
		l.setShape(l.at, r.Window)
		l.unknown.Capacity, l.top.Capacity = min(l.unknown.Capacity, l.capacity), l.capacity
	}
	return true
}
