package period

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/quota"
)

// Estimates of any size are taken and mostly refunded, while some writes fail. A crash or a lost
// store a moment later loses no more than without estimates, and all the rest is still served.
func TestCrashKeepsRefunds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = 2_000_000 * unit
		m := &model{now: minute, params: Params{Limit: limit, Rule: minutes}, highest: limit, spent: map[int64]int64{}}
		m.nodes = []*part{{id: "a"}, {id: "b"}}
		m.lead(0)
		for range rapid.IntRange(1, 8).Draw(t, "requests") {
			n := rapid.SampledFrom(m.nodes).Draw(t, "node")
			before := m.sum()
			estimate := rapid.Int64Range(1, (limit-before-4*limit/ahead)/unit).Draw(t, "estimate") * unit
			m.leaders[0].News() // the model loses responses when several nodes have news
			m.goWell(t, 0, []*part{n}, estimate)
			if m.sum() != before+estimate {
				t.Fatalf("an estimate of %d is refused with %d used", estimate, before)
			}
			n.paid = estimate
			m.refund(n, rapid.Int64Range(12, 16).Draw(t, "sixteenths"))
			m.pass(rapid.SampledFrom([]time.Duration{0, noteEvery}).Draw(t, "pause"))
			for _, n := range m.nodes {
				m.exchange(0, n)
			}
			m.store(m.leaders[0], rapid.Bool().Draw(t, "written"), true)
		}
		m.pass(noteEvery)
		m.store(m.leaders[0], true, true)

		if rapid.Bool().Draw(t, "the store is lost") {
			m.pass(answerEvery)
			for _, n := range m.nodes {
				m.exchange(0, n)
			}
			m.record, m.seq = quota.PeriodRecord{}, 0
		} else {
			for _, n := range m.nodes {
				m.restart(n, true)
			}
		}
		m.leaders[0].dead = true
		m.lead(0)
		for _, n := range slices.Repeat(m.nodes, 2) {
			m.exchange(1, n)
		}
		after := m.leaders[1].Status(m.now)
		lost := after.Used + after.Unaccounted - m.sum()
		if lost < 0 || lost > limit/ahead+unit {
			t.Fatalf("the crash has lost %d", lost)
		}
		for _, cost := range []int64{limit - m.sum() - lost - limit/ahead, limit / ahead} { // the first recalls the nodes' pieces
			m.leaders[1].News()
			m.goWell(t, 1, m.nodes[:1], max(cost, 0))
			m.pass(answerEvery)
			for _, n := range slices.Repeat(m.nodes, 2) {
				m.exchange(1, n)
			}
		}
		m.settle(1, m.nodes...)
		if m.sum() != limit-lost {
			t.Fatalf("%d are served and %d lost, of %d", m.sum(), lost, limit)
		}
	})
}

// An estimate in flight is not used, and is unaccounted only when its node is not expected to settle it.
func TestEstimatesInFlightAreNotUsed(t *testing.T) {
	const window = "window/p/a/month"
	for name, c := range map[string]struct {
		then        func(s *shelf) (window string)
		unaccounted int64
	}{
		"heard":   {func(*shelf) string { return window }, 0},
		"renamed": {func(s *shelf) string { s.Configure(s.now, layout(t, "p/b=X")); return "window/p/b/month" }, 0},
		"paused":  {func(s *shelf) string { s.Ledger(window).Tick(s.now.Add(stalled)); return window }, 0},
		"silent":  {func(s *shelf) string { s.Ledger(window).Tick(s.now.Add(stalled + 1)); return window }, 900},
		"gone":    {func(s *shelf) string { s.Ledger(window).Forget("n"); return window }, 900},
	} {
		s := newShelf()
		s.Configure(s.now, layout(t, "p/a=X"))
		l := s.Ledger(window)
		l.Report(s.now, "n", 1, true, quota.PeriodReport{Series: 1, Waits: []int64{900 * unit}})
		s.write(-1)
		l.Report(s.now, "n", 1, true, quota.PeriodReport{Series: 1, Number: l.period.Number, Received: 900 * unit, Estimates: 900 * unit})
		if got := s.Ledger(c.then(s)).Status(s.now); got.Used != 0 || got.Unaccounted != c.unaccounted*unit {
			t.Errorf("%s: %+v, want %d unaccounted", name, got, c.unaccounted)
		}
	}
}

func TestNeededIsTheLastCostUpToAHundredth(t *testing.T) {
	const window = "window/p/a/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	for _, c := range [][2]int64{{4, 4}, {500, 10}, {1, 1}} {
		s.spend(window, c[0])
		if got := s.Ledger(window).Status(s.now).Needed; got != c[1]*unit {
			t.Errorf("after a request of %d: %d", c[0], got)
		}
	}
}

// The sums of grants and returns grow with every estimate, far beyond the limit.
func TestRefundsMoveBackAndForthBeyondTheLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = quota.MaxTotal
		n := &part{id: "a"}
		m := &model{now: minute, params: Params{Limit: limit, Rule: minutes}, highest: limit, spent: map[int64]int64{}, nodes: []*part{n}}
		m.lead(0)
		estimate := 16 * rapid.Int64Range(limit/64, limit/32).Draw(t, "sixteenth")
		for range 10 {
			m.goWell(t, 0, m.nodes, estimate)
			if m.sum() != estimate {
				t.Fatalf("refused after %d were granted", n.received)
			}
			m.refund(n, 16)
			m.exchange(0, n)
		}
		m.leave(n, 0)
		if m.leaders[0].Status(m.now).Used != 0 {
			t.Fatalf("%+v", m.leaders[0].Status(m.now))
		}
	})
}

func TestCrashOfASpentWindowCostsNoUnitOfARaisedLimit(t *testing.T) {
	n := &part{id: "a"}
	m := &model{now: minute, params: Params{Limit: 20 * unit, Rule: hours}, spent: map[int64]int64{}, nodes: []*part{n}}
	m.lead(0)
	for range 2 { // The second request claims what the first has refunded.
		m.refund(n, 16)
		m.settle(0, n)
		m.request(n, 20*unit)
		m.settle(0, n)
	}
	m.leaders[0].dead = true
	m.restart(n, true)
	m.params.Limit = 30 * unit
	m.lead(0)
	m.request(n, 10*unit)
	m.settle(1, n)
	if m.sum() != 30*unit {
		t.Errorf("%d of 30 units were served", m.sum()/unit)
	}
}
