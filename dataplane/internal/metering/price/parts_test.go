package price

import (
	"testing"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/config"
)

func TestParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p Parts
		costs := map[int]config.Units{}
		for range rapid.IntRange(0, 12).Draw(t, "calls") {
			cost, rule := config.Units(rapid.IntRange(0, 3_000_000).Draw(t, "cost")), rapid.IntRange(0, NoRule).Draw(t, "rule")
			p.Add(cost, rule)
			costs[rule] += cost
		}
		amount := p.total
		if rapid.Bool().Draw(t, "another amount") {
			amount = config.Units(rapid.Int64Range(0, 1e15).Draw(t, "amount"))
		}
		var sum config.Units
		for i := range p.Rules() {
			rule, part := p.Part(i, amount)
			if part < 0 || amount == p.total && len(costs) <= len(p.rules) && part != costs[rule] {
				t.Fatalf("rule %d has %s of %s", rule, part, amount)
			}
			sum += part
		}
		if p.Rules() > 0 && sum != amount {
			t.Fatalf("all rules together have %s of %s", sum, amount)
		}
	})
}
