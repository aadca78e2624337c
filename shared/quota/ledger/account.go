package ledger

import "apiproxy.internal/shared/quota"

// Report takes a report of a node's incarnation, which has joined, into the node's
// account, and answers it. Without ok there is nothing to say.
func (l *Ledger) Report(now int64, id string, incarnation uint64, r quota.Report) (a quota.Answer, ok bool) {
	r, l.outdated = r.Sane(), false
	m := l.members[id]
	if m == nil || incarnation != m.incarnation || !l.Leads(now) {
		return a, false
	}
	if epoch := r.Term >> 32; epoch > l.term>>32 { // its account is with a later leader
		if IsLater(epoch, l.term>>32) { // or it talks nonsense
			l.later = epoch
		}
		return a, false
	}
	l.accrue(now)
	l.noteOverbooking()
	l.review(m, min(now, l.confirmed))
	if r.Seq <= m.report || m.dead > l.confirmed {
		return a, false
	}
	m.report, m.dead = r.Seq, 0
	if m.live && r.Term == m.term && !l.takeBack(m, r) {
		return a, false
	}
	switch {
	case r.Last:
		l.leave(m)
		return a, false
	case m.live && r.Term == m.term, m.term != 0 && r.Term == m.term && l.adopt(m, r):
		return l.answer(now, m, r)
	}
	return l.openAccount(now, m, r), true
}

// openAccount tells a node a new term; what the node says in that term is where its
// account begins.
func (l *Ledger) openAccount(now int64, m *member, r quota.Report) quota.Answer {
	if m.live {
		l.closeAccount(m)
	}
	if m.term == 0 {
		l.term = max(l.term, r.Term) + 1
		m.term, m.opened, m.answer = l.term, now, 0
		if m.came == 0 {
			m.came = max(now, 1)
		}
		l.opened = now
	}
	return l.promise(now, m, quota.Answer{Nonce: r.Nonce, Now: true, Drop: m.drop})
}

// promise completes an answer that is about to be sent.
func (l *Ledger) promise(now int64, m *member, a quota.Answer) quota.Answer {
	a.Term = m.term
	a.Lease = l.params.Lease()
	a.Every = l.params.Every()
	a.Usual = l.params.Usual
	l.restrict(m, &a)
	m.endless = l.params.OnDisconnect == quota.Open
	m.said = now
	m.promised = max(m.promised, later(now, quota.Stretch(l.params.Reclaim())))
	m.answered, m.until = max(m.answered, m.said), max(m.until, m.promised)
	return a
}

// adopt begins the account with what the node says it holds.
//
// Only a leader that was confirmed after it gave the term out may do that. Another
// leader may have come: it relies on it that a node without an account there has none
// elsewhere, or had one with its predecessor when it took over.
func (l *Ledger) adopt(m *member, r quota.Report) bool {
	h := r.Holding()
	if !h.Possible() || l.confirmed < m.opened {
		return false
	}
	switch {
	case !l.adoptShape(m, r):
		m.term, m.drop = 0, true
		return false
	case m.unheard:
		if h.Rate > quota.MaxRate-l.held.Rate || h.Capacity > quota.MaxCapacity-l.held.Capacity {
			return false
		}
		found(h.Rate, &l.unknown.Rate, &l.higher.Rate)
		l.setHeld(m, h)
		l.setStandby(m, r.Standby, 0, r.Stamp != 0)
		found(m.guaranteed(), &l.unknown.Capacity, &l.higher.Capacity) // what it has borrowed is another's
		if m.pooled && l.at < later(l.lead, Inherited{}.End()) {
			l.overlapUntil = l.at + quota.Stretch(quota.StandbyAfter)
		}
		l.heard(m)
		// It takes tokens from our answers alone now. But its lease may run from an
		// answer of the leader before, to a later report than the one that we answered
		// first: its end stays what that leader may have promised, if that is later.
		m.answered, m.until = m.said, max(m.until, m.promised)
		l.dropOverflow() // it may hold more than was reserved, if the limit was higher
	case h.Rate > m.held.Rate || h.Capacity > m.held.Capacity || r.Standby > m.reclaimable:
		m.term, m.drop = 0, true // more than is reserved for it: it was not dead, or a clock is broken
		return false
	default:
		l.setHeld(m, h)
		l.setStandby(m, r.Standby, 0, r.Stamp != 0)
	}
	m.granted, m.returned, m.refunded = r.Received, r.Returned, r.Refunded
	m.adopted = r.Received
	m.admitted = r.Admitted
	m.refused, m.counted = r.Refused, r.Rejected() // who waits now is not known
	if r.Urgent {
		m.refused--
	}
	m.live, m.aged, m.drop, m.lost = true, false, false, lostShare{}
	m.lastSent, m.raisedStamp = quota.Answer{}, 0
	l.live++
	l.recount()
	return true
}

// takeBack accounts for what a node returns.
func (l *Ledger) takeBack(m *member, r quota.Report) bool {
	p := r.Returned.Minus(m.returned)
	if !p.Possible() || p.Rate > m.held.Rate || p.Capacity > m.held.Capacity {
		return false
	}
	m.returned = r.Returned
	if m.mayUseStandby() { // the node may have filled their room again
		p.Tokens = 0
	}
	if r.Postponed > 0 && r.Postponed <= l.at {
		l.extendLoan(m, r.Postponed)
	}
	l.confirmStandby(m, r)
	if r.Received != m.adopted { // a grant of ours has replaced any earlier leader's lease
		m.until = m.promised
	}
	l.setHeld(m, quota.Holding{Rate: m.held.Rate - p.Rate, Capacity: m.held.Capacity - p.Capacity})
	l.level += l.unusedOf(p.Tokens)
	if back := int64(r.Refunded - m.refunded); back > 0 && back <= l.capacity {
		l.level += back
	}
	m.refunded = r.Refunded
	l.dropOverflow()
	return true
}

// closeAccount ends the account of a node. What it can be holding stays reserved.
func (l *Ledger) closeAccount(m *member) {
	if m.live {
		m.live = false
		l.live--
		l.recount()
	}
	m.term, m.wanted = 0, 0
	l.recordReport(0, m, quota.Report{})
	l.dequeue(m)
	l.wants(m, 0, 0)
	l.expect(m, 0)
}

// leave ends the account of a node that has returned everything and accepts nothing more.
func (l *Ledger) leave(m *member) {
	l.closeAccount(m)
	m.lost = lostShare{}
	l.forfeit(m, quota.Holding{})
}
