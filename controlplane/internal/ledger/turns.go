package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// Nodes with waiting requests take turns at the pool, one request each, so that none starves.

// waiting is what a node has said of its requests.
type waiting struct {
	heard    int64 // when its newest report came
	nonce    int64 // of that report
	nextAt   int64 // when it has a free slot again; 0 = none is taken
	queued   load  // zero unless requests are patient
	patient  bool
	underway int64 // tokens granted that it has not reported yet

	waits []int64 // the costs that nothing was granted for yet
	has   int64   // what it has towards them, or to spare; below 0 a debt
	short int64   // what all of its requests lack

	target, promise, reserve int64 // for its next answer: TargetRate, Standby and Reserve
	news                     bool  // see News
}

// load adds up the nodes with patient requests.
type load struct{ nodes, demand, backlog int64 }

func (a load) plus(b load, sign int64) load {
	return load{a.nodes + sign*b.nodes, a.demand + sign*b.demand, a.backlog + sign*b.backlog}
}

// note takes in the figures of a report; a zero one for a node that is not heard any more.
func (l *Ledger) note(now int64, m *member, r quota.Report) {
	underway := int64(0)
	if m.live {
		underway = max(min(m.granted.Minus(r.Received).Tokens, l.capacity), 0)
	}
	l.inHand, l.underway, m.underway = l.inHand+r.Level-m.level, l.underway+underway-m.underway, underway
	l.queued = l.queued.plus(m.queued, -1)
	m.level, m.heard, m.nonce, m.patient, m.queued, m.nextAt = r.Level, now, r.Nonce, r.Patient, load{}, 0
	if r.Next > 0 {
		m.nextAt = now + r.Next
	}
	if r.Patient {
		m.queued = load{1, r.Demand, r.Backlog}
		l.queued = l.queued.plus(m.queued, 1)
		if len(r.Waits) > 0 && r.Waits[0] > l.capacity/4 && r.Waits[0] > l.params.Dearest {
			l.expensive = now + quota.Fresh
		}
	}
}

// enqueue notes what a node's requests lack. It keeps its place if it has one.
func (l *Ledger) enqueue(m *member, r quota.Report) {
	m.has, m.waits = r.Level+m.underway-r.Owed, m.waits[:0]
	m.short = max(r.Backlog-m.has, 0)
	for _, cost := range r.Waits {
		cost = min(max(cost, 0), quota.MaxCapacity)
		if cost <= m.has && (!m.patient || len(m.waits) == 0) {
			m.has -= cost
		} else {
			m.waits = append(m.waits, cost)
		}
	}
	switch i := slices.Index(l.turns, m); {
	case i < 0 && m.wants():
		l.turns = append(l.turns, m)
	case i >= 0 && !m.wants():
		l.turns = slices.Delete(l.turns, i, i+1)
	}
}

func (m *member) wants() bool { return len(m.waits) > 0 || m.has < 0 }

func (l *Ledger) dequeue(m *member) {
	m.waits, m.has, m.short = m.waits[:0], 0, 0
	l.turns = slices.DeleteFunc(l.turns, func(x *member) bool { return x == m })
}

// absent is the silence after which a node is sent nothing that it has not asked for.
const absent = quota.IdleTick + 2*quota.Tick

// serveTurns lends what the pool has. A patient request that it cannot pay yet keeps the turn, so
// that the pool saves up for it.
func (l *Ledger) serveTurns(now int64) {
	for skipped := 0; skipped < len(l.turns); {
		m := l.turns[0]
		switch {
		case now-m.heard > absent, m.restores():
			l.dequeue(m)
			continue
		case l.serveOne(m):
			skipped = 0
		case m.patient && len(m.waits) > 0 && m.waits[0] <= l.reach():
			return
		default:
			skipped++
		}
		l.turns = l.turns[1:]
		if m.wants() {
			l.turns = append(l.turns, m)
		}
	}
}

// reach is the most that one request can get while silent nodes keep what they have.
func (l *Ledger) reach() int64 { return l.capacity - l.unknown.Capacity - l.silent }

// serveOne pays a node's debt, or its first request that the pool has enough for.
func (l *Ledger) serveOne(m *member) bool {
	if m.has < 0 {
		owed := min(-m.has, l.level)
		l.grant(m, owed)
		return owed > 0
	}
	for i, cost := range m.waits {
		if cost-m.has <= l.level {
			l.grant(m, max(cost-m.has, 0))
			m.has, m.waits = m.has-cost, slices.Delete(m.waits, i, i+1)
			return true
		}
		if m.patient {
			break
		}
	}
	return false
}

func (l *Ledger) grant(m *member, tokens int64) {
	if tokens <= 0 {
		return
	}
	var part quota.Part
	l.give(m, &part, tokens, tokens)
	m.granted = m.granted.Plus(part)
	m.has, m.short = m.has+tokens, max(m.short-tokens, 0)
	m.underway, l.underway = m.underway+tokens, l.underway+tokens
	l.announce(m)
}

func (l *Ledger) announce(m *member) {
	if !m.news {
		m.news, l.news = true, append(l.news, m)
	}
}

// HasNews reports whether News may have something to tell.
func (l *Ledger) HasNews() bool { return len(l.news) > 0 }

// News calls tell for the nodes that were given something, or asked for it, because of another
// node's report.
func (l *Ledger) News(now int64, tell func(id string, a quota.Answer)) {
	for _, m := range l.news {
		if m.news && m.live && m.told.Stamp != 0 && now-m.heard <= absent && l.Leads(now) {
			if a, ok := l.tellPooled(now, m, false); ok {
				tell(m.id, a)
			}
		}
		m.news = false
	}
	l.news = l.news[:0]
}

// pace is the whole rate, in nano-tokens per second.
func (l *Ledger) pace() int64 {
	if w := l.params.Window; w > 0 {
		return int64(min(float64(l.capacity)*1000*quota.Second/float64(w), quota.MaxRate))
	}
	return l.rate
}

// outlook tells a node what its waiting requests can expect.
func (l *Ledger) outlook(m *member, a *quota.Answer) {
	if !m.capable {
		return
	}
	rivals, others := l.queued.plus(m.queued, -1), l.demand-l.queued.demand
	if !m.patient {
		others -= m.demand
	}
	if l.params.Window > 0 {
		others = 0 // their slots show in Spare and Next
	}
	whole := l.pace()
	a.Pace = max(whole-min(max(others, 0), quota.MaxDemand)*1000, whole/2, whole/int64(max(l.live, 1))*(rivals.nodes+1))
	a.Spare, a.Rivals, a.Backlog = l.level+l.inHand-m.level, rivals.nodes, rivals.backlog
	a.Spare += l.underway - m.underway
}
