package period

import (
	"testing"

	"pgregory.net/rapid"
)

// Standby shares make a leader pay a large debt in parts. Whatever the order of reports and writes,
// the debt is paid once, and waiting requests get exactly what it leaves.
func TestDebtIsPaidOnce(t *testing.T) {
	const cost = 5 * unit
	rapid.Check(t, func(random *rapid.T) {
		m, debtor, other := promisedModel(t)
		leader := m.leaders[0]
		debt := rapid.Int64Range(1, 2*standbyLimit/cost).Draw(random, "debt") * cost
		debtor.level -= debt
		m.spent[debtor.number] += debt
		m.report(debtor, 0)
		for range standbyLimit / cost {
			m.request(debtor, cost)
			m.request(other, cost)
		}

		for range 20 {
			node := m.nodes[rapid.IntRange(0, 1).Draw(random, "node")]
			switch rapid.SampledFrom([]string{"report", "exchange", "begin a write", "write"}).Draw(random, "step") {
			case "report":
				m.report(node, 0)
			case "exchange":
				m.exchange(0, node)
			case "begin a write":
				m.store(leader, false, false)
			case "write":
				m.store(leader, true, true)
			}
		}
		m.settle(0, debtor, other)

		want := max(debt, standbyLimit)
		if spent := m.sum(); spent != want {
			random.Errorf("%d were spent, want %d", spent, want)
		}
		if used := leader.Status(m.now).Used; used != want {
			random.Errorf("%d are shown as used, want %d", used, want)
		}
		if reserved := leader.Reserved(); reserved < want || reserved/unit > want/unit+stockRequests { // A stock may return after the debt is reserved.
			random.Errorf("%d are reserved, want %d", reserved, want)
		}
	})
}
