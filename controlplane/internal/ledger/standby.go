package ledger

import "apiproxy.internal/shared/quota"

// The share of a thin limit or a sliding window is a standby share: the node owns a rate, and
// with it that part of the capacity, but the pool may use both for as long as the node is
// known to hear this leader. See docs/internals/limit-model.md.

// standby is a node's standby share.
type standby struct {
	capable     bool  // the node knows standby shares
	pooled      bool  // it has confirmed a stamp, so what it borrows ends by Answer.Life
	reclaimable int64 // the most capacity that it may take back
	sublet      int64 // until then it takes nothing back; 0 = it may have done so
	rank        int   // among the live nodes

	told   quota.Answer // the newest; zero after an answer without a stamp
	first  int64        // the first stamp since then
	raised int64        // the newest stamp that promised more capacity
}

// sums are what the standby shares of all nodes add up to.
type sums struct {
	sublet   quota.Holding // that the pool may use
	restored int64         // the capacity that nodes may have taken back, beyond what they hold
	firm     int64         // the capacity that nodes can keep whatever happens to the leader
	horizon  int64         // no sublet ends earlier
	reviewed int64         // when horizon was exact
	overlap  int64         // until then an earlier leader's pool may be using shares
}

func (m *member) firm() int64 {
	if m.pooled {
		return m.reclaimable
	}
	return max(m.held.Capacity, m.reclaimable)
}

// restores reports whether the node may be using its standby share.
func (m *member) restores() bool { return m.sublet == 0 && m.reclaimable > 0 }

// count adds a member to the sums, or with -1 takes it out.
func (l *Ledger) count(m *member, sign int64) {
	l.held.Rate += sign * m.held.Rate
	l.held.Capacity += sign * m.held.Capacity
	l.firm += sign * m.firm()
	if m.sublet == 0 {
		l.restored += sign * max(m.reclaimable-m.held.Capacity, 0)
		return
	}
	l.sublet.Rate += sign * m.held.Rate
	l.sublet.Capacity += sign * m.reclaimable
}

func (l *Ledger) setStandby(m *member, capacity, sublet int64, pooled bool) {
	l.count(m, -1)
	m.reclaimable, m.sublet, m.pooled = capacity, sublet, pooled
	l.count(m, 1)
	if sublet != 0 {
		l.horizon = min(l.horizon, sublet)
	}
}

// endSublets ends those that are due, and finds the next.
func (l *Ledger) endSublets(now int64) {
	l.horizon, l.reviewed = quota.Forever, now
	for _, m := range l.order {
		if m.sublet > now {
			l.horizon = min(l.horizon, m.sublet)
		} else if m.sublet != 0 {
			l.setStandby(m, m.reclaimable, 0, m.pooled)
		}
	}
}

// life is for how long borrowed capacity may be used: until its owner may take it back.
func (l *Ledger) life(now int64) int64 {
	if l.horizon-now < quota.StandbyAfter/2 && now-l.reviewed > quota.Delay {
		l.endSublets(now)
	}
	if l.free().Capacity < 0 {
		return 0
	}
	return min(l.horizon-now, quota.StandbyAfter)
}

// overlaps reports whether an earlier leader may be lending shares that this one has adopted, to
// nodes that still obey it.
func (l *Ledger) overlaps(now int64) bool {
	return now < l.overlap && (l.unheard > 0 || l.missing != 0)
}

// confirmStandby takes in the stamp that a node repeats.
func (l *Ledger) confirmStandby(m *member, r quota.Report) {
	if r.Stamp < max(m.first, 1) || r.Stamp > m.told.Stamp {
		return
	}
	capacity, until := m.reclaimable, r.Stamp+quota.StandbyAfter-quota.StandbyAfter/quota.Drift
	if r.Stamp >= m.raised {
		capacity = min(capacity, r.Standby)
	}
	if until <= l.at {
		until = 0
	}
	l.setStandby(m, capacity, max(m.sublet, until), true)
}

// isPooled reports whether the limit is one with standby shares.
func (l *Ledger) isPooled() bool { return l.params.Window > 0 || l.isThin() }

// isThin also holds while a patient request costs more than a node's part of the burst.
func (l *Ledger) isThin() bool {
	return l.params.IsThin(l.rate, l.capacity, l.live) || l.at < l.expensive && l.live > 1
}

// equalParts reports whether standby shares are equal. Only a fast sliding window follows demand,
// to spare its requests the round trip; for others a fair part in an outage counts for more.
func (l *Ledger) equalParts() bool {
	const fast = 100 * quota.PerSecond
	return l.isThin() || l.params.Window > 0 && l.pace() <= fast
}

// pools reports whether a node's next answer has a stamp. One without makes borrowed capacity
// last, so first no capacity may be on loan from an owner.
func (l *Ledger) pools(m *member) bool {
	switch {
	case !m.capable:
		return false
	case l.isPooled(), m.reclaimable > 0:
		return true
	}
	return m.pooled && (l.sublet.Capacity > 0 || m.held.Capacity > 0 && l.free().Capacity < 0 || m.held.Rate > 0 && m.allowed.Usual == 0)
}

// standbyRate is the rate that m shall own. Of a thin limit as many nodes get an equal part as
// can get a whole request; a larger sliding window follows demand.
func (l *Ledger) standbyRate(m *member) int64 {
	one := l.params.One()
	switch {
	case !l.isPooled():
		wanted, _ := l.share(m, false)
		return wanted
	case l.params.Window == 0 && (l.older > 0 || l.params.OnDisconnect == quota.Closed):
		return 0
	case l.equalParts():
		if owners := int64(quota.Owners(l.capacity, one, l.live)); int64(m.rank) < owners {
			return l.rate / owners
		}
		return 0
	}
	whole, live := float64(l.pace())/1000/headroom, float64(l.live)
	least := min(max(float64(one)/float64(max(l.capacity, 1)), quarter/live), 1/live)
	rest, all, part := 1-least*live, float64(l.demand)/whole, float64(m.demand)/whole
	if all > rest {
		return int64(float64(l.rate) * (least + rest*part/all))
	}
	return min(int64(float64(l.rate)*(least+part+(rest-all)/live)+0.5), l.rate)
}

// standbyFor is the capacity that goes with a rate, and no more than most. Slots come in whole
// requests; the rest stays in the pool.
func (l *Ledger) standbyFor(rate, most int64) int64 {
	if rate == 0 || l.rate == 0 || !l.isPooled() {
		return 0
	}
	step := l.params.One()
	if l.params.Window == 0 || step > l.capacity {
		step = max(step/100, 1)
	}
	// The rate was rounded down, and a share of exactly one request must not be.
	part := min(float64(rate+1)/float64(l.rate)*(1+1e-12), 1)
	capacity := min(int64(part*float64(l.capacity)), most)
	return max(capacity-capacity%step, 0)
}

// answerPooled moves the node's standby share, and serves all who wait.
func (l *Ledger) answerPooled(now int64, m *member, r quota.Report) (quota.Answer, bool) {
	a, part := quota.Answer{TargetRate: m.held.Rate}, quota.Part{}
	rate, most := l.allowedRate(m, l.standbyRate(m)), m.reclaimable
	if m.sublet == 0 { // more would leave the pool until the node confirms a stamp
		rate = min(rate, m.held.Rate)
	} else {
		most = max(most, min(m.allowed.Standby, most+l.capacity-l.firm-l.unknown.Capacity-l.former().Capacity))
	}
	l.moveRate(m, rate, l.equalParts(), &a, &part)
	m.granted = m.granted.Plus(part)
	m.target, m.promise = a.TargetRate, l.standbyFor(a.TargetRate, most)
	l.setStandby(m, max(m.reclaimable, m.promise), m.sublet, m.pooled)
	l.enqueue(m, r)
	l.serveTurns(now)
	if l.params.Window == 0 && !m.patient && m.wants() {
		l.dequeue(m) // they have given up before the next report of any node
	}
	l.recall(m)
	lost := r.Received != m.granted && now-m.said > 4*quota.Delay
	return l.tellPooled(now, m, r.Urgent || r.Patient || lost)
}

// tellPooled is the next answer with a stamp; false if the node has nothing to learn.
func (l *Ledger) tellPooled(now int64, m *member, must bool) (quota.Answer, bool) {
	t := m.told
	a := quota.Answer{
		Nonce: m.nonce, Granted: m.granted, TargetRate: m.target, Reserve: m.reserve, Standby: m.promise,
		Window: l.params.Window, Wait: 4 * quota.Delay,
	}
	l.outlook(m, &a)
	a.Now = t.Stamp == 0 || a.Standby < t.Standby || a.Reserve < t.Reserve || a.TargetRate < min(m.held.Rate, t.TargetRate)
	if a.Window == 0 && a.Granted.Tokens != t.Granted.Tokens && l.free().Capacity-l.level < accrued(l.rate/1000, quota.Tick) {
		a.Now = true // a full pool earns nothing until the capacity is back
	}
	news := a.Granted != t.Granted || a.Standby != t.Standby || a.Reserve != t.Reserve || a.Window != t.Window || a.Window > 0 && a.Spare > 0 && t.Spare == 0
	if !must && !a.Now && !news && now-m.said < quota.RenewStandby {
		return a, false
	}
	if a.Window > 0 {
		a.Wait += quota.Tick // another node's next report may have a free slot
		a.Next = l.nextSlot(now, m)
	}
	a.Stamp = max(now, t.Stamp+1)
	if t.Stamp == 0 {
		m.first = a.Stamp
	}
	if a.Standby > t.Standby {
		m.raised = a.Stamp
	}
	m.answer++
	a.Seq, a.Life = m.answer, l.life(now)
	m.told, m.news = a, false
	return l.promise(now, m, a), true
}

// drain asks a node for all that it holds.
func (l *Ledger) drain(now int64, m *member, r quota.Report) (quota.Answer, bool) {
	l.allowedRate(m, 0)
	l.dequeue(m)
	if m.capable && (m.pooled || m.told.Stamp != 0 || l.params.Window > 0) {
		m.target, m.promise, m.reserve = 0, 0, 0
		a, ok := l.tellPooled(now, m, r.Urgent)
		a.Wait = max(a.Wait, drainWait)
		return a, ok
	}
	holds := m.held != quota.Holding{}
	if !holds && !r.Urgent && now-m.said < quota.Fresh/4 {
		return quota.Answer{}, false
	}
	m.answer++
	m.over = true // so that the next answer is sent
	return l.promise(now, m, quota.Answer{Seq: m.answer, Nonce: r.Nonce, Granted: m.granted, Cap: 1, Wait: drainWait, Now: holds}), true
}

// drainWait is how long requests wait for the share that follows.
const drainWait = 4 * quota.Tick
