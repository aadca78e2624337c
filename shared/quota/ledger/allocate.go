package ledger

import (
	"apiproxy.internal/shared/quota"
)

const (
	headroom = 1.05  // a share is so much more than the demand that it follows
	base     = 0.001 // of the rate that is divided evenly, wanted or not
	quarter  = 0.25  // of the rate that nobody wants, likewise: what a node goes on with when the leader falls silent
	scarce   = 50    // a pool below 1/50 of the burst lends nothing
	low      = 10    // below 1/10 it lends only what is missing

	// warmUp is how long the demand of a node that has just come is not known, its
	// average is over up to two seconds; and how long a new leader's pool fills.
	warmUp = 3 * quota.Second
)

// accrued is what a rate in micro-tokens per second comes to in a duration.
func accrued(rate, d int64) int64 {
	t, _ := quota.Earned(rate, d, 0)
	return min(t, quota.MaxCapacity/1000) * 1000
}

// answer divides what is free and tells the node its part.
func (l *Ledger) answer(now int64, m *member, r quota.Report) (quota.Answer, bool) {
	l.recordReport(now, m, r)
	l.noteBurst(now)
	switching := l.successor == nil && l.switching(now)
	if l.raised > l.confirmed || l.overlaps(now) {
		return quota.Answer{}, false // for a moment: another leader may be giving away the same
	}
	unmet := min(max(int64(r.Refused-m.refused), 0), quota.MaxCapacity/quota.Token)
	l.addUsage(m, r)
	l.noteUse(now, int64(r.Admitted-m.admitted))
	m.admitted, m.refused = r.Admitted, r.Refused
	if rejected := r.Rejected(); !r.Urgent && rejected > m.counted { // an urgent one may leave before the refused request begins to wait
		l.refused += rejected - m.counted
		m.counted = rejected
	}
	l.wants(m, r.Demand, m.need)
	l.expect(m, l.belowAverage(now, m))
	switch {
	case l.successor != nil && !m.moved: // it goes on with what it has, as without a leader
		if now-m.said < quota.Fresh/4 {
			return quota.Answer{}, false
		}
		return l.promise(now, m, quota.Answer{Nonce: r.Nonce}), true
	case l.successor != nil, switching:
		return l.drain(now, m, r)
	case l.usesStamps(m):
		return l.respondPooled(now, m, r)
	case l.lent.Capacity > 0: // what it got would outlast the loan
		return quota.Answer{}, false
	}
	return l.answerPlain(now, m, r, unmet)
}

// answerPlain is for a node that uses its share itself.
func (l *Ledger) answerPlain(now int64, m *member, r quota.Report, unmet int64) (quota.Answer, bool) {
	pooled := m.pooled || m.lastSent.Stamp != 0 || r.Stamp != 0
	if pooled {
		m.lastSent = quota.Answer{}
		l.setStandby(m, 0, 0, false)
		l.dequeue(m)
	}
	a := quota.Answer{Nonce: r.Nonce, TargetRate: m.held.Rate}
	var part quota.Part
	wanted, over := l.share(m)
	l.moveRate(m, l.allowedRate(m, wanted), false, &a, &part)
	l.moveCapacity(m, r, &a, &part)
	l.lend(m, r, unmet, over, &part)
	l.bound(m, r, &a)
	a.Scarce = l.isScarce()
	if !a.Scarce {
		a.Low = max(l.capacity/int64(4*l.live), accrued(m.demand, 2*quota.Delay))
		a.Lends = !over && l.level > l.capacity/low
	}
	toReturn := a.TargetRate < m.held.Rate-l.rate/50
	lost := r.Received != m.granted && now-m.said > 4*quota.Delay
	if part == (quota.Part{}) && !r.Urgent && !r.Patient && !pooled && !lost && a.TargetRate == m.held.Rate &&
		a.Cap == 0 && !m.over && a.Scarce == m.scarce && now-m.said < quota.Fresh/4 {
		return a, false
	}
	m.over, m.scarce = a.Cap > 0, a.Scarce
	m.granted = m.granted.Plus(part)
	m.answer++
	l.addWaitEstimate(m, &a)
	a.Seq, a.Granted, a.Now = m.answer, m.granted, toReturn
	return l.promise(now, m, a), true
}

// share is the rate that m shall have: its demand and an even part of what nobody
// wants, or its part in proportion when all together want more than there is.
// Of what nobody wants, newcomers first get their expected demand: requests
// are about to be sent to them, and the leader may fall silent before they come.
func (l *Ledger) share(m *member) (wanted int64, over bool) {
	rate := float64(l.rate)
	all := headroom*float64(l.demand)*1000 + base*rate
	rest := max(rate-all, 0)
	ahead := min(headroom*float64(l.expected)*1000, rest)
	floor := base*rate + l.spare(rest-ahead)
	over = all > rate
	x := headroom*float64(m.demand)*1000 + ahead*float64(m.expected)/float64(max(l.expected, 1)) + floor/float64(l.live)
	if over {
		x *= rate / all
	}
	wanted = int64(min(x, rate))
	if l.live == 1 && l.refill(wanted) < 2*l.params.One() { // a small limit, and nobody to share it with
		wanted = l.rate
	}
	return wanted, over
}

// spare is how much is divided evenly of a rate that nobody wants: all of it while the
// pool is full and would earn it in vain, at least a quarter.
func (l *Ledger) spare(rest float64) float64 {
	full := float64(l.level) / float64(max(l.free().Capacity, 1))
	return max(quarter, min(full, 1)) * rest
}

// isScarce reports whether nodes are to return what they do not need at once: the
// pool is empty, or has not one token for each of them and is not full with that, and
// somebody needs more. After a takeover, or when the limit was lowered, the pool is empty
// too; that alone makes nothing scarce: what the nodes have is what they use.
func (l *Ledger) isScarce() bool {
	least := max(l.capacity/scarce, min(int64(l.live)*l.params.One(), l.free().Capacity/4))
	return l.level < least && l.need > l.level
}

// belowAverage is what m's demand lacks to the average, if m came lately to others that
// are known. Where all are new, after a leader began, there is no average to go by; one
// that was cut off and is back is not new.
func (l *Ledger) belowAverage(now int64, m *member) int64 {
	if now-m.came >= warmUp || m.came-l.began < warmUp {
		return 0
	}
	return max(l.demand/int64(l.live)-m.demand, 0)
}

// reserveFor is the capacity that goes with a rate: refill, or a few tokens if that is
// more. For these half of the burst has to do; where it is so small that it is almost
// thin, three quarters.
func (l *Ledger) reserveFor(rate int64) int64 {
	few := quota.ThinBurst * l.params.One()
	switch {
	case rate == 0:
		return 0
	case rate == l.rate && l.live == 1:
		return max(quota.Refill(rate), min(l.capacity, few))
	}
	return max(l.refill(rate), min(max(l.capacity/int64(2*l.live), few*3/4), few, l.capacity))
}

// refill is the capacity that a rate needs in order to lose nothing between two
// reports, all nodes together not more than half of the burst.
func (l *Ledger) refill(rate int64) int64 {
	if l.rate == 0 {
		return 0
	}
	return min(quota.Refill(rate), int64(float64(l.capacity/2)*(float64(rate)/float64(l.rate))))
}

// moveRate asks for the rate above wanted, or gives what is missing and free.
func (l *Ledger) moveRate(m *member, wanted int64, exact bool, a *quota.Answer, part *quota.Part) {
	free := l.free().Rate
	slack := max(wanted/50, l.rate/int64(500*l.live))
	if free < 0 || exact {
		slack = 0
	}
	switch {
	case wanted < m.held.Rate-slack || wanted == 0:
		a.TargetRate = wanted
	case wanted > m.held.Rate+slack && free > slack/10:
		part.Rate = min(wanted-m.held.Rate, free)
		l.setHeld(m, quota.Holding{Rate: m.held.Rate + part.Rate, Capacity: m.held.Capacity})
		a.TargetRate = m.held.Rate
	}
}

// moveCapacity grants the capacity that the rate accrues into, and with it the tokens
// that no longer fit in the pool.
func (l *Ledger) moveCapacity(m *member, r quota.Report, a *quota.Answer, part *quota.Part) {
	a.Reserve = l.reserveFor(a.TargetRate)
	if r.Patient && len(r.Waits) > 0 && a.Reserve > 0 { // room to save up for it
		a.Reserve = max(a.Reserve, min(r.Waits[0], l.capacity))
	}
	missing, free := a.Reserve-m.held.Capacity, l.free().Capacity
	if missing > a.Reserve/10 && free > 0 {
		l.give(m, part, min(missing, free), 0)
	}
	// What a full bucket accrues is lost. While the pool has capacity that it does not
	// fill, the capacity is where the rate is.
	beside := quota.Beside(m.held.Rate)
	missing, empty := r.Level+beside-m.held.Capacity, l.free().Capacity-l.level
	if missing > beside/4 && empty > 0 && a.Reserve > 0 {
		l.give(m, part, min(missing, empty), 0)
	}
}

// give grants capacity to m with the tokens in it, and those that no longer fit in the
// pool.
func (l *Ledger) give(m *member, part *quota.Part, capacity, tokens int64) {
	l.setHeld(m, quota.Holding{Rate: m.held.Rate, Capacity: m.held.Capacity + capacity})
	tokens = min(max(tokens, l.level-max(l.free().Capacity, 0)), capacity)
	l.level -= tokens
	part.Capacity += capacity
	part.Tokens += tokens
}

// lend grants tokens with the capacity for them: while there are plenty, so that half
// of the burst is where it may be needed; otherwise what the node's rate does not
// accrue, in proportion to the need. What it was given and had not yet when it reported
// is with it, too: a node that reports twice before it hears is not lent twice.
func (l *Ledger) lend(m *member, r quota.Report, unmet int64, over bool, part *quota.Part) {
	underway := max(min(m.granted.Minus(r.Received).Tokens, l.capacity), 0)
	has := r.Level + underway + part.Tokens
	one := l.params.One()
	least := accrued(max(r.Now-m.held.Rate/1000, 0), quota.Tick+2*quota.Delay)
	if unmet > 0 || r.Urgent {
		least += one
	}
	target := least
	if !over && l.level >= l.capacity/low {
		target = l.even(r)
	}
	need := min(max(target-has, 0), l.capacity)
	l.wants(m, m.demand, need)
	if dear := quota.Serve(r.Waits, has, l.level); dear > 0 { // more than a node has mostly
		l.give(m, part, dear, dear)
	}
	if need <= target/4 || l.level <= 0 {
		return
	}
	tokens := min(need+one-1, int64(float64(l.level)*(float64(need)/float64(max(l.need, need)))))
	tokens -= tokens % one
	if tokens == 0 && l.level >= one && has < one {
		tokens = one
	}
	if tokens == 0 {
		return
	}
	l.give(m, part, tokens, tokens)
	// A node that only lacks stock is not starving. Otherwise a pool that is refilling would become
	// scarce by this loan, and the node would return all its tokens.
	l.wants(m, m.demand, max(min(need, least-has)-tokens, 0))
}

// bound caps what a node keeps: while more is held than there is, and where tokens lie
// that a node got when there were fewer nodes.
//
// Of a lowered burst, one half is for the capacity that rates need, and only the other half
// is divided by what nodes hold. A node that is silent may hold more than all of it; the
// others would then return everything, and refuse each request.
func (l *Ledger) bound(m *member, r quota.Report, a *quota.Answer) {
	if even := l.even(r); r.Level > 2*even && !r.Patient {
		a.Cap = even
	}
	if l.free().Capacity < 0 && l.held.Capacity > 0 {
		least := min(a.Reserve, l.capacity/int64(2*l.live))
		more := float64(max(l.capacity/2-l.unknown.Capacity, 0)) * float64(m.held.Capacity) / float64(l.held.Capacity)
		a.Cap = max(1, least+int64(more))
		a.Reserve = min(a.Reserve, a.Cap)
	}
}

// even is what a node holds in times of plenty: its part of half of the burst,
// or what it uses between two reports.
func (l *Ledger) even(r quota.Report) int64 {
	return max(l.capacity/int64(2*l.live), l.params.One(), accrued(r.Now, quota.Tick+3*quota.Delay))
}
