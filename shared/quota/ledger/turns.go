package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// Requests on several nodes can wait for the same pool. The nodes are served round-robin, one request
// each, so that none starves.

// requests has a node's requests that lack tokens, and the values for its next response. Amounts are in
// micro-tokens, and times are on the leader's clock.
//
// Ledger.underway and Ledger.queued are always the sums of these fields over all members. A
// member is in Ledger.turns at most once, and in Ledger.news whenever needsResponse is set.
type requests struct {
	// heard is when the node's newest report arrived, and nonce its send time on the node's clock.
	heard, nonce int64
	// slotFreeAt is when the node has a free slot again. It is 0 if no slot is taken.
	slotFreeAt int64
	// waiting says that the node's requests are queued (Report.Patient), so none may overtake another.
	// Other requests wait only for a round trip, and any of them may be served first.
	waiting bool
	// queued is the node's part of Ledger.queued. It is zero unless waiting is set.
	queued waitingLoad
	// underway is the tokens that were granted and that the node has not reported as received.
	underway int64
	// estimates is the tokens that the node's requests in flight have reserved and may refund.
	estimates int64

	// unpaid lists the costs of the reported requests that no tokens cover yet, oldest first.
	unpaid []int64
	// balance is the node's tokens for those requests, including underway. Below 0 it is a debt.
	balance int64
	// shortfall is the tokens that all its requests lack, including requests that the report had no room
	// to list. It is never negative.
	shortfall int64

	// These become TargetRate, Standby and Reserve of the next response with a stamp.
	nextRate, nextStandby, nextReserve int64
	// needsResponse says that the node's grant or reserve has changed since its last response with a stamp.
	needsResponse bool
}

// waitingLoad adds up the nodes with queued requests: their number, their demand in micro-tokens per
// second, and the cost of those requests.
type waitingLoad struct{ nodes, demand, backlog int64 }

func (a waitingLoad) plus(b waitingLoad, sign int64) waitingLoad {
	return waitingLoad{a.nodes + sign*b.nodes, a.demand + sign*b.demand, a.backlog + sign*b.backlog}
}

// recordReport stores the figures of a report. A zero report clears them when an account closes.
func (l *Ledger) recordReport(now int64, m *member, r quota.Report) {
	underway := int64(0)
	if m.live {
		underway = max(min(m.granted.Minus(r.Received).Tokens, l.capacity), 0)
	}
	l.inHand += r.Level - m.level
	l.estimates += r.Estimates - m.estimates
	m.estimates = r.Estimates
	l.underway += underway - m.underway
	l.queued = l.queued.plus(m.queued, -1)
	m.level, m.underway = r.Level, underway
	m.heard, m.nonce = now, r.Nonce
	m.waiting, m.queued, m.slotFreeAt = r.Patient, waitingLoad{}, 0
	if r.Next > 0 {
		m.slotFreeAt = now + r.Next
	}
	if r.Patient {
		m.queued = waitingLoad{1, r.Demand, r.Backlog}
		l.queued = l.queued.plus(m.queued, 1)
		// A request that costs over a quarter of the burst, and more than Dearest, needs other nodes' tokens. Only
		// a thin limit recalls those (stock.go), so the limit counts as thin for a while.
		if len(r.Waits) > 0 && r.Waits[0] > l.capacity/4 && r.Waits[0] > l.params.Dearest {
			l.thinUntil = now + quota.Fresh
		}
	}
}

// enqueue records a node's unpaid requests. A node that is in line already keeps its position.
func (l *Ledger) enqueue(m *member, r quota.Report) {
	m.balance, m.unpaid = r.Level+m.underway-r.Owed, m.unpaid[:0]
	m.shortfall = max(r.Backlog-m.balance, 0)
	for _, cost := range r.Waits {
		cost = min(max(cost, 0), quota.MaxCapacity)
		if cost <= m.balance && (!m.waiting || len(m.unpaid) == 0) {
			m.balance -= cost
		} else {
			m.unpaid = append(m.unpaid, cost)
		}
	}
	switch i := slices.Index(l.turns, m); {
	case i < 0 && m.lacksTokens():
		l.turns = append(l.turns, m)
	case i >= 0 && !m.lacksTokens():
		l.turns = slices.Delete(l.turns, i, i+1)
	}
}

// lacksTokens reports whether the node has an unpaid request or a debt.
func (m *member) lacksTokens() bool { return len(m.unpaid) > 0 || m.balance < 0 }

func (l *Ledger) dequeue(m *member) {
	m.unpaid, m.balance, m.shortfall = m.unpaid[:0], 0, 0
	l.turns = slices.DeleteFunc(l.turns, func(x *member) bool { return x == m })
}

// absentAfter is the silence after which a node loses its turn and gets no unrequested responses.
const absentAfter = quota.IdleTick + 2*quota.Tick

// serveTurns grants the pool's tokens to the nodes in line. A queued request keeps the turn until it can
// be paid, so that the pool saves up for it.
func (l *Ledger) serveTurns(now int64) {
	for skipped := 0; skipped < len(l.turns); {
		m := l.turns[0]
		switch {
		case now-m.heard > absentAfter, m.mayUseStandby():
			l.dequeue(m)
			continue
		case l.serveOne(m):
			skipped = 0
		case m.waiting && len(m.unpaid) > 0 && m.unpaid[0] <= l.largestServable():
			return
		default:
			skipped++
		}
		l.turns = l.turns[1:]
		if m.lacksTokens() {
			l.turns = append(l.turns, m)
		}
	}
}

// largestServable is the highest cost that can be paid while silent nodes keep their shares.
func (l *Ledger) largestServable() int64 { return l.capacity - l.unknown.Capacity - l.silent }

// serveOne pays a node's debt, or its first request that the pool has enough for.
func (l *Ledger) serveOne(m *member) bool {
	if m.balance < 0 {
		owed := min(-m.balance, l.level)
		l.grant(m, owed)
		return owed > 0
	}
	for i, cost := range m.unpaid {
		missing := max(cost-m.balance, 0)
		// A bucket grants the whole cost. If a request for 5 got only the 2 that its node lacks, the node
		// could spend or return its other 3 before the grant arrives.
		if l.params.Window == 0 {
			missing = cost
		}
		if missing <= l.level {
			l.grant(m, missing)
			m.balance -= cost
			m.unpaid = slices.Delete(m.unpaid, i, i+1)
			return true
		}
		if m.waiting {
			break
		}
	}
	return false
}

// grant moves tokens, with the capacity for them, from the pool to a node.
func (l *Ledger) grant(m *member, tokens int64) {
	if tokens <= 0 {
		return
	}
	var part quota.Part
	l.give(m, &part, tokens, tokens)
	m.granted = m.granted.Plus(part)
	m.balance += tokens
	m.shortfall = max(m.shortfall-tokens, 0)
	m.underway += tokens
	l.underway += tokens
	l.markForResponse(m)
}

func (l *Ledger) markForResponse(m *member) {
	if !m.needsResponse {
		m.needsResponse = true
		l.news = append(l.news, m)
	}
}

// HasNews reports whether News may have a response to send.
func (l *Ledger) HasNews() bool { return len(l.news) > 0 }

// News calls send for each node whose grant or reserve another node's report has changed.
func (l *Ledger) News(now int64, send func(id string, a quota.Answer)) {
	for _, m := range l.news {
		if m.needsResponse && m.live && m.lastSent.Stamp != 0 && now-m.heard <= absentAfter && l.Leads(now) {
			if a, ok := l.pooledResponse(now, m, false); ok {
				send(m.id, a)
			}
		}
		m.needsResponse = false
	}
	l.news = l.news[:0]
}

// wholeRate is the limit's throughput in nano-tokens per second: for a sliding window, slots divided by
// length.
func (l *Ledger) wholeRate() int64 {
	if w := l.params.Window; w > 0 {
		return int64(min(float64(l.capacity)*1000*quota.Second/float64(w), quota.MaxRate))
	}
	return l.rate
}

// addWaitEstimate gives a response the figures from which a node estimates how long its requests wait.
func (l *Ledger) addWaitEstimate(m *member, a *quota.Answer) {
	otherWaiting, otherDemand := l.queued.plus(m.queued, -1), l.demand-l.queued.demand
	if !m.waiting {
		otherDemand -= m.demand
	}
	if l.params.Window > 0 {
		// The other nodes' traffic shows as taken slots, in Spare and Next. Pace must not count it again.
		otherDemand = 0
	}
	whole := l.wholeRate()
	// Pace is the rate that m and the other nodes with queues can expect together: the limit less the demand of the
	// remaining nodes. It is at least half of the limit, and at least an even share for each of them.
	a.Pace = max(whole-min(max(otherDemand, 0), quota.MaxDemand)*1000, whole/2, whole/int64(max(l.live, 1))*(otherWaiting.nodes+1))
	a.Spare, a.Rivals, a.Backlog = l.level+l.inHand-m.level, otherWaiting.nodes, otherWaiting.backlog
	a.Spare += l.underway - m.underway
	a.Estimates = l.estimates - m.estimates
}
