package period

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const estimatedLimit = 2_000_000 * unit

func estimatedModel(limit int64) *model {
	m := &model{now: minute, params: Params{Limit: limit, Rule: hours, Estimated: true}, highest: limit, spent: map[int64]int64{}}
	m.nodes = []*part{{id: "a"}, {id: "b"}, {id: "c"}}
	m.lead(0)
	m.settle(0, m.nodes...)
	return m
}

func hours(now time.Time) (int64, time.Time) {
	return minute.Unix(), minute.Add(now.Sub(minute).Truncate(time.Hour) + time.Hour)
}

// reserve begins a request with an estimate.
func (m *model) reserve(t *rapid.T, leader int, n *part, estimate int64) {
	before := m.sum()
	m.goWell(t, leader, []*part{n}, estimate)
	if m.sum() != before+estimate {
		t.Fatalf("an estimate of %d is refused with %d taken", estimate, before)
	}
	n.estimates += estimate
	m.exchange(leader, n)
}

// finish ends all requests of a node, which together cost so much.
func (m *model) finish(n *part, cost int64) {
	back := n.estimates - min(cost, n.estimates)
	n.level += back
	m.spent[n.number] -= back
	n.estimates = 0
}

// However estimates and refunds are spread when leaders die, and whichever messages are lost, the
// total is exact in the end, and all the rest is served.
func TestRefundsSurviveLeaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := estimatedModel(estimatedLimit)
		leader := 0
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			n := rapid.SampledFrom(m.nodes).Draw(t, "node")
			switch rapid.IntRange(0, 4).Draw(t, "step") {
			case 0:
				m.settle(leader, m.nodes...)
				m.reserve(t, leader, n, rapid.Int64Range(1, 64_000).Draw(t, "estimate")*unit)
			case 1:
				m.finish(n, 50*unit)
				m.exchange(leader, n)
			case 2: // The refund goes to a leader that does not hear it.
				m.finish(n, 50*unit)
				n.say(m.now, n.epoch == leader+1)
			case 3:
				m.store(m.leaders[leader], rapid.Bool().Draw(t, "written"), true)
			case 4:
				m.store(m.leaders[leader], rapid.Bool().Draw(t, "written"), false)
				m.leaders[leader].dead = true
				m.lead(0)
				leader++
			}
		}
		for _, n := range m.nodes {
			m.finish(n, 50*unit)
		}
		m.settle(leader, m.nodes...)
		s := m.leaders[leader].Status(m.now)
		if s.Used != m.sum() || s.Unaccounted != 0 {
			t.Fatalf("%d are spent: %+v", m.sum(), s)
		}
		m.reserve(t, leader, m.nodes[0], estimatedLimit-m.sum())
	})
}

// A crash books no estimate as used, and takes no more than a tenth of the limit out of service.
func TestCrashLeavesEstimatesUnaccounted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := estimatedModel(estimatedLimit)
		crashed, other := m.nodes[0], m.nodes[1]
		m.reserve(t, 0, crashed, 5000*unit)
		m.finish(crashed, 1200*unit)
		m.settle(0, m.nodes...)
		estimate := rapid.Int64Range(1, 1_900_000).Draw(t, "estimate") * unit
		m.reserve(t, 0, crashed, estimate)
		m.settle(0, m.nodes...)
		m.finish(crashed, 0)

		leader := 0
		m.restart(crashed, true)
		if rapid.Bool().Draw(t, "the leader crashes too") {
			m.leaders[0].dead = true
			m.lead(0)
			leader++
		}
		m.settle(leader, m.nodes...)
		if rapid.Bool().Draw(t, "another leader follows") {
			m.leaders[leader].dead = true
			m.lead(0)
			leader++
			m.settle(leader, m.nodes...)
		}
		l := m.leaders[leader]
		s := l.Status(m.now)
		if s.Used != 1200*unit || s.Unaccounted/unit != estimate/unit { // Each claim of spare units adds a thousandth.
			t.Fatalf("1,200 are spent and %d were in flight: %+v", estimate, s)
		}

		available := estimatedLimit - s.Used - min(s.Unaccounted, estimatedLimit/10)
		if rapid.Bool().Draw(t, "an operator corrects the total") {
			l.SetUsed(m.now, 2000*unit)
			m.settle(leader, m.nodes...)
			available = estimatedLimit - 2000*unit
			s = l.Status(m.now)
			if s.Used != 2000*unit || s.Unaccounted != 0 {
				t.Fatalf("after the correction: %+v", s)
			}
		}
		m.reserve(t, leader, other, available)
		before := m.sum()
		m.goWell(t, leader, []*part{other}, unit)
		if m.sum() != before {
			t.Fatal("more than the rest was served")
		}
	})
}

// The estimates of a silent node are unaccounted until it reports again.
func TestSilentNodesEstimatesAreCorrected(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := estimatedModel(estimatedLimit)
		silent := m.nodes[0]
		m.reserve(t, 0, silent, 64_000*unit)
		m.settle(0, m.nodes...)
		m.pass(stalled + time.Second)
		m.settle(0, m.nodes[1:]...)
		s := m.leaders[0].Status(m.now)
		if s.Used != 0 || s.Unaccounted != 64_000*unit {
			t.Fatalf("while the node is silent: %+v", s)
		}
		cost := rapid.Int64Range(0, 64_000).Draw(t, "cost") * unit
		m.finish(silent, cost)
		m.settle(0, m.nodes...)
		s = m.leaders[0].Status(m.now)
		if s.Used != cost || s.Unaccounted != 0 {
			t.Fatalf("the request has cost %d: %+v", cost, s)
		}
	})
}

func TestReserveFollowsUseWhereCostsAreEstimated(t *testing.T) {
	const placeholder = 100_000_000_000 * unit
	for demand, want := range map[int64]int64{0: 0, 300 * unit: 1500 * unit, placeholder: placeholder / ahead} {
		m := estimatedModel(placeholder)
		m.params.Usual = demand // The model's nodes report this as their demand.
		m.leaders[0].Configure(m.params)
		m.settle(0, m.nodes[0])
		if got := m.record.Reserved - m.record.Spare; got/unit != want/unit {
			t.Errorf("at %d a second, %d are reserved, want %d", demand, got, want)
		}
	}
}

// A small budget can be spent within the second between two writes. A crash must not turn more than
// a hundredth of it into a guess, because requests may use most unaccounted units again.
func TestCrashKeepsWhatWasJustSettled(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = 40_000 * unit
		m := estimatedModel(limit)
		n := m.nodes[0]
		m.reserve(t, 0, n, limit)
		m.finish(n, 0)
		m.exchange(0, n)
		for _, cost := range rapid.SliceOfN(rapid.Int64Range(1, 2000), 1, 15).Draw(t, "costs") {
			m.reserve(t, 0, n, 4000*unit)
			m.finish(n, cost*unit)
			m.exchange(0, n)
			m.store(m.leaders[0], true, true)
		}
		r := AfterCrash(m.record)
		if used := r.Reserved - r.Spare - r.Unsettled; used > m.sum() || used < m.sum()-limit/100 {
			t.Fatalf("%d are spent, and %d are used after a crash", m.sum(), used)
		}
	})
}
