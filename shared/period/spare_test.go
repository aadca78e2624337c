package period

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Estimates of any size are taken and mostly refunded, while some writes fail. A crash a moment
// later loses no more than one without estimates, and all the rest is still served.
func TestCrashKeepsRefunds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = 2_000_000 * unit
		m := &model{now: minute, params: Params{Limit: limit, Rule: minutes}, highest: limit, spent: map[int64]int64{}}
		m.nodes = []*part{{id: "a"}, {id: "b"}}
		m.lead(0)
		for range rapid.IntRange(1, 8).Draw(t, "requests") {
			n := rapid.SampledFrom(m.nodes).Draw(t, "node")
			before := m.sum()
			estimate := rapid.Int64Range(1, (limit-before)/unit-limit/ahead/unit).Draw(t, "estimate") * unit
			m.leaders[0].News() // the model loses responses when several nodes have news
			if m.goWell(t, 0, []*part{n}, estimate); m.sum() != before+estimate {
				t.Fatalf("an estimate of %d is refused with %d used", estimate, before)
			}
			n.paid = estimate
			m.refund(n, rapid.Int64Range(12, 16).Draw(t, "sixteenths"))
			m.pass(rapid.SampledFrom([]time.Duration{0, noteEvery}).Draw(t, "pause"))
			for _, n := range m.nodes {
				m.report(n, 0)
				for _, a := range n.answers {
					n.hear(m.now, a)
				}
				n.answers = nil
			}
			m.store(m.leaders[0], rapid.Bool().Draw(t, "written"), true)
		}
		m.pass(noteEvery)
		m.store(m.leaders[0], true, true)

		m.leaders[0].dead = true
		for _, n := range m.nodes {
			m.restart(n, true)
		}
		m.lead(0)
		lost := m.leaders[1].Status(m.now).Used - m.sum()
		if lost < 0 || lost > limit/ahead+unit {
			t.Fatalf("the crash has lost %d", lost)
		}
		if m.goWell(t, 1, m.nodes[:1], limit-m.sum()-lost); m.sum() != limit-lost {
			t.Fatalf("%d are served and %d lost, of %d", m.sum(), lost, limit)
		}
	})
}
