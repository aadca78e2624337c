package ledger

import "apiproxy.internal/shared/quota"

// A thin limit (one too small to divide) or a sliding window is pooled: nodes borrow from the leader's
// pool. To survive without a leader, each node also owns a standby share, a rate with its part of the
// capacity. The share is on loan to the pool while the node is known to receive this leader's responses,
// and the node takes it back after a second without one. Other limits have ordinary shares, which earn at
// the nodes. Params.One is a usual request's cost. See docs/internals/limit-model.md.
//
// So loans run both ways: an owner lends its share to the pool, and the pool lends tokens to any node.
// For example, A and B each own half of 10 requests a second with a burst of 10. While both acknowledge
// responses, the pool earns all 10 a second, and A can borrow the whole burst. If B is cut off, its loan ends
// within a second: the pool then earns 5 a second, and A's borrowed tokens expire before B uses its half.

// standby is the state of a node's standby share. Capacities are in micro-tokens, and times are on the
// leader's clock. A stamp is a response's send time; the node acknowledges the response by repeating the
// stamp in its reports.
//
// Only setStandby changes pooled, reclaimable and lentUntil, so that the sums stay exact. reclaimable
// rises before a response grants a larger share. While the account is open, it falls only when the node
// acknowledges raisedStamp or a later stamp. So it covers every share that the node may still use.
type standby struct {
	// pooled says that the node has acknowledged a stamp, so its borrowed tokens expire after
	// Answer.Life.
	pooled bool
	// reclaimable is the most capacity that the node may take back when it hears no leader.
	reclaimable int64
	// lentUntil is the time until which the node leaves its share to the pool. With 0 the pool
	// must not use the share, because the node may have taken it back.
	lentUntil int64
	// usage is the node's recently admitted micro-tokens, and smallShare the rate that it is due if the
	// limit is small. See divideSmall.
	usage      float64
	smallShare int64

	// lastSent is the newest response, if it had a stamp. It is zero at the start of an account
	// and after a response without one.
	lastSent quota.Answer
	// firstStamp is the first stamp since lastSent was zero. Stamps rise from there to
	// lastSent.Stamp, and a report that repeats any other proves nothing.
	firstStamp int64
	// raisedStamp is the stamp of the newest response that raised the share's capacity. A report with an
	// older stamp still shows the smaller share, although the node may have the larger one by now.
	raisedStamp int64
}

// sums are the totals of all standby shares, which count maintains. Each node is in either lent or
// reclaimed.
type sums struct {
	// lent is the rate and reclaimable capacity of the shares on loan to the pool.
	lent quota.Holding
	// reclaimed is the capacity of the shares that are not on loan, which their owners may be using. It
	// leaves out the part that Ledger.held counts already.
	reclaimed int64
	// guaranteed is the capacity that nodes can keep whatever happens to the leader.
	guaranteed int64
	// firstLoanEnd caches the earliest lentUntil of all loans; Forever if there is none. endLoans computed
	// it at loansCheckedAt. Renewing a loan does not move it, so it can be too early, but never too late.
	firstLoanEnd, loansCheckedAt int64
	// overlapUntil is when the previous leader's loan of the standby shares that this leader has adopted ends at
	// the latest. See overlaps.
	overlapUntil int64
	// overbooked is the most capacity that was lately booked twice: to an owner whose loan had ended, and
	// to a borrower that had not returned it yet. overbookedAt is when that was last seen.
	overbooked, overbookedAt int64
}

// guaranteed is the capacity that the node can keep without a leader.
func (m *member) guaranteed() int64 {
	if m.pooled {
		return m.reclaimable
	}
	return max(m.held.Capacity, m.reclaimable)
}

// mayUseStandby reports whether the node may be using its standby share.
func (m *member) mayUseStandby() bool { return m.lentUntil == 0 && m.reclaimable > 0 }

// count adds a member to the sums, or with -1 takes it out.
func (l *Ledger) count(m *member, sign int64) {
	l.held.Rate += sign * m.held.Rate
	l.held.Capacity += sign * m.held.Capacity
	l.guaranteed += sign * m.guaranteed()
	if m.lentUntil == 0 {
		l.reclaimed += sign * max(m.reclaimable-m.held.Capacity, 0)
		return
	}
	l.lent.Rate += sign * m.held.Rate
	l.lent.Capacity += sign * m.reclaimable
}

func (l *Ledger) setStandby(m *member, capacity, lentUntil int64, pooled bool) {
	l.count(m, -1)
	m.reclaimable, m.lentUntil, m.pooled = capacity, lentUntil, pooled
	l.count(m, 1)
	if lentUntil != 0 {
		l.firstLoanEnd = min(l.firstLoanEnd, lentUntil)
	}
}

// endLoans ends the expired loans to the pool, and finds the next expiry.
func (l *Ledger) endLoans(now int64) {
	l.firstLoanEnd, l.loansCheckedAt = quota.Forever, now
	for _, m := range l.order {
		if m.lentUntil > now {
			l.firstLoanEnd = min(l.firstLoanEnd, m.lentUntil)
		} else if m.lentUntil != 0 {
			l.setStandby(m, m.reclaimable, 0, m.pooled)
		}
	}
}

// loanLifetime is how long a node may use borrowed capacity: until the first owner may take its share
// back.
func (l *Ledger) loanLifetime(now int64) int64 {
	// The cached firstLoanEnd may be too early. Refresh it if it would halve the lifetime, at most every 5 ms.
	if l.firstLoanEnd-now < quota.StandbyAfter/2 && now-l.loansCheckedAt > quota.Delay {
		l.endLoans(now)
	}
	// Borrowed capacity is unusable while nodes may hold more than the limit. For a sliding window that
	// lasts beyond the owner's return: a delayed grant may contain slots that the owner has just used.
	if l.free().Capacity < 0 || (l.params.Window > 0 && l.overbooked > 0) {
		return 0
	}
	return min(l.firstLoanEnd-now, quota.StandbyAfter)
}

// noteOverbooking records capacity that an owner and a borrower have at once. Call it before applying a
// report, which can renew the loan or return the capacity, and so hide that it was booked twice.
func (l *Ledger) noteOverbooking() {
	if l.at-l.overbookedAt > l.params.Window+quota.Fresh {
		l.overbooked = 0
	}
	if l.reclaimed > 0 && l.free().Capacity < 0 {
		l.overbooked = max(l.overbooked, min(-l.free().Capacity, l.reclaimed))
		l.overbookedAt = l.at
	}
}

// unusedOf is how many of the tokens that a node returns may go to the pool. The overbooked ones are deducted,
// once, because their owner may have spent them.
func (l *Ledger) unusedOf(returned int64) int64 {
	used := min(returned, l.overbooked)
	l.overbooked -= used
	return returned - used
}

// overlaps reports whether two leaders may be lending the same standby share. After a takeover, node A may
// follow this leader while the previous one still lends A's share to B. So this pool earns and grants
// nothing until overlapUntil, or until all nodes follow this leader.
func (l *Ledger) overlaps(now int64) bool {
	return now < l.overlapUntil && (l.unheard > 0 || l.missing != 0)
}

// confirmStandby renews the loan of a node's share from the stamp that the node acknowledges.
func (l *Ledger) confirmStandby(m *member, r quota.Report) {
	if r.Stamp < max(m.firstStamp, 1) || r.Stamp > m.lastSent.Stamp {
		return
	}
	// The loan lasts just under a second from when the response was sent. The node waits a full second
	// from when it arrived, so the two never use the share at the same time.
	capacity, until := m.reclaimable, r.Stamp+quota.StandbyAfter-quota.StandbyAfter/quota.Drift
	if r.Stamp >= m.raisedStamp {
		capacity = min(capacity, r.Standby)
	}
	if until <= l.at {
		until = 0
	}
	l.setStandby(m, capacity, max(m.lentUntil, until), true)
}

// isPooled reports whether the limit is one with standby shares.
func (l *Ledger) isPooled() bool { return l.params.Window > 0 || l.isThin() }

// isThin reports whether the limit is too small to divide, or is treated so: because its requests reserve
// estimates, because it refillsSlowly, or briefly for a burst (noteBurst) or an expensive request
// (recordReport). The last two apply only to several nodes.
func (l *Ledger) isThin() bool {
	return l.params.Estimated || l.params.IsThin(l.rate, l.capacity, l.live) || (l.at < l.thinUntil && l.live > 1) || l.refillsSlowly()
}

// isSmall reports whether the limit is thin, or a sliding window of at most 100 slots a second. Its standby
// shares then follow the usage of many seconds, which best predicts the traffic during an outage. Those of
// a faster window follow demand at once, to save its requests the round trip to the leader.
func (l *Ledger) isSmall() bool {
	const fast = 100 * quota.PerSecond
	return l.isThin() || (l.params.Window > 0 && l.wholeRate() <= fast)
}

// usesStamps reports whether a node's next response is a pooled one, with a stamp.
//
// When a limit stops being pooled, as after a raise, an ordinary response would let the node keep borrowed
// capacity for good. So stamps go on until the node has given up its standby share, all loans have ended,
// its capacity fits in the limit, and its stored bound allows an ordinary share (Bound.Usual).
func (l *Ledger) usesStamps(m *member) bool {
	if l.isPooled() || m.reclaimable > 0 {
		return true
	}
	return m.pooled && (l.lent.Capacity > 0 || (m.held.Capacity > 0 && l.free().Capacity < 0) || (m.held.Rate > 0 && m.allowed.Usual == 0))
}

// standbyRate is the rate that m is due.
func (l *Ledger) standbyRate(m *member) int64 {
	one := l.params.One()
	switch {
	case !l.isPooled():
		wanted, _ := l.share(m)
		return wanted
	case l.params.Window == 0 && l.params.OnDisconnect == quota.Closed:
		return 0
	case l.isSmall():
		l.divideSmall()
		return m.smallShare
	}
	// The limit is a fast sliding window, and the values below are fractions of it. Each node gets a minimum, its
	// demand with headroom, and an equal part of any surplus. Excess demand is scaled down.
	whole, live := float64(l.wholeRate())/1000/headroom, float64(l.live)
	minimum := min(max(float64(one)/float64(max(l.capacity, 1)), quarter/live), 1/live)
	rest, totalDemand, ownDemand := 1-minimum*live, float64(l.demand)/whole, float64(m.demand)/whole
	if totalDemand > rest {
		return int64(float64(l.rate) * (minimum + rest*ownDemand/totalDemand))
	}
	return min(int64(float64(l.rate)*(minimum+ownDemand+(rest-totalDemand)/live)+0.5), l.rate)
}

// standbyFor is the capacity of a standby share with the given rate, up to a maximum. Slots come in whole
// requests; the rest stays in the pool.
func (l *Ledger) standbyFor(rate, most int64) int64 {
	if rate == 0 || l.rate == 0 || !l.isPooled() {
		return 0
	}
	// The +1 and 1e-12 make up for rounding. A third of a rate of 1 is stored as 0.333333333. Of 3 slots that
	// would be 0.999999999, and roundDown would leave the node none.
	part := min(float64(rate+1)/float64(l.rate)*(1+1e-12), 1)
	return l.roundDown(min(int64(part*float64(l.capacity)), most))
}

// roundDown rounds slots down to whole requests, because a part of a slot serves nobody. The capacity
// of a bucket is rounded to hundredths of a request.
func (l *Ledger) roundDown(capacity int64) int64 {
	step := l.params.One()
	if l.params.Window == 0 || step > l.capacity {
		step = max(step/100, 1)
	}
	return max(capacity-capacity%step, 0)
}

// freezesShares reports whether standby shares stay as they are, because no node acknowledges its stamps
// in time. No share can grow then, so shrinking one would serve nobody. A lowered limit still applies.
func (l *Ledger) freezesShares() bool {
	return l.firstLoanEnd == quota.Forever && l.isPooled() && l.free().Rate >= 0 && l.params.OnDisconnect != quota.Closed
}

// respondPooled adjusts the node's standby share, and serves the waiting requests of all nodes.
func (l *Ledger) respondPooled(now int64, m *member, r quota.Report) (quota.Answer, bool) {
	a, part := quota.Answer{TargetRate: m.held.Rate}, quota.Part{}
	rate := l.standbyRate(m)
	if l.freezesShares() {
		rate = max(rate, m.held.Rate)
	}
	rate, most := l.allowedRate(m, rate), m.reclaimable
	if m.lentUntil == 0 { // The share is not on loan, so the pool could not use any rate that is added to it.
		rate = min(rate, m.held.Rate)
	} else { // The share may grow up to its stored bound, by capacity that is not guaranteed to any node.
		most = max(most, min(m.allowed.Standby, most+l.capacity-l.guaranteed-l.unknown.Capacity-l.former().Capacity))
	}
	l.moveRate(m, rate, l.isSmall(), &a, &part)
	m.granted = m.granted.Plus(part)
	m.nextRate, m.nextStandby = a.TargetRate, l.standbyFor(a.TargetRate, most)
	l.setStandby(m, max(m.reclaimable, m.nextStandby), m.lentUntil, m.pooled)
	l.enqueue(m, r)
	l.serveTurns(now)
	if l.params.Window > 0 {
		l.moveSlots(m)
	} else {
		l.moveStock(m)
	}
	// A request that is not queued waits only for a round trip. If neither the pool nor a recall can pay it
	// now, it times out before any node reports again, so its node loses its turn. With estimates the node
	// keeps it, because another request's refund may still come in time.
	if l.params.Window == 0 && !m.waiting && m.lacksTokens() && !l.awaitsRecall(m) && !l.params.Estimated {
		l.dequeue(m)
	}
	lost := r.Received != m.granted && now-m.said > 4*quota.Delay // a grant is missing after two round trips
	return l.pooledResponse(now, m, r.Urgent || r.Patient || lost)
}

// pooledResponse builds the next response with a stamp. Unless forced, it returns false if nothing has
// changed and no renewal is due.
func (l *Ledger) pooledResponse(now int64, m *member, force bool) (quota.Answer, bool) {
	last := m.lastSent
	a := quota.Answer{
		Nonce: m.nonce, Granted: m.granted, TargetRate: m.nextRate, Reserve: m.nextReserve, Standby: m.nextStandby,
		Window: l.params.Window, Wait: 4 * quota.Delay, Lends: l.awaitsRecall(m),
	}
	l.addWaitEstimate(m, &a)
	// Ask for an immediate report (Now) after the first stamp or any reduction. The pool gets the share, or
	// the difference, only when the node acknowledges this response.
	a.Now = last.Stamp == 0 || a.Standby < last.Standby || a.Reserve < last.Reserve || a.TargetRate < min(m.held.Rate, last.TargetRate)
	if a.Window == 0 && a.Reserve == 0 && a.Granted.Tokens != last.Granted.Tokens && l.free().Capacity-l.level < accrued(l.rate/1000, quota.Tick) {
		// The grant took its capacity along, which comes back with the node's next report. The pool is
		// within a tick of full, and would drop the tokens that it earns meanwhile.
		a.Now = true
	}
	changed := a.Granted != last.Granted || a.Standby != last.Standby || a.Reserve != last.Reserve || a.Window != last.Window || (a.Window > 0 && a.Spare > 0 && last.Spare == 0)
	if !force && !a.Now && !changed && a.Lends == last.Lends && now-m.said < quota.RenewStandby {
		return a, false
	}
	if a.Window > 0 {
		a.Wait += quota.Tick // another node's next report may have a free slot
		a.Next = l.nextSlot(now, m)
	}
	a.Stamp = max(now, last.Stamp+1)
	if last.Stamp == 0 {
		m.firstStamp = a.Stamp
	}
	if a.Standby > last.Standby {
		m.raisedStamp = a.Stamp
	}
	m.answer++
	a.Seq, a.Life = m.answer, l.loanLifetime(now)
	m.lastSent, m.needsResponse = a, false
	return l.promise(now, m, a), true
}

// drain recalls a node's whole share, after a rename or a change of shape.
func (l *Ledger) drain(now int64, m *member, r quota.Report) (quota.Answer, bool) {
	l.allowedRate(m, 0)
	l.dequeue(m)
	if m.pooled || m.lastSent.Stamp != 0 || l.params.Window > 0 {
		m.nextRate, m.nextStandby, m.nextReserve = 0, 0, 0
		a, ok := l.pooledResponse(now, m, r.Urgent)
		a.Wait = max(a.Wait, drainWait)
		return a, ok
	}
	holds := m.held != quota.Holding{}
	if !holds && !r.Urgent && now-m.said < quota.Fresh/4 {
		return quota.Answer{}, false
	}
	m.answer++
	m.over = true // This response sets a Cap, so answerPlain must not skip the one that lifts it.
	return l.promise(now, m, quota.Answer{Seq: m.answer, Nonce: r.Nonce, Granted: m.granted, Cap: 1, Wait: drainWait, Now: holds}), true
}

// drainWait is how long a node's requests wait for their share under the new name or shape.
const drainWait = 4 * quota.Tick
