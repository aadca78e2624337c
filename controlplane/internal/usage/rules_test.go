package usage

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestPushedStaysOneRowWhenRulesChange(t *testing.T) {
	t.Parallel()
	doc := &config.Document{Plans: map[string]*config.Plan{"p": {Costs: []config.Cost{{RPC: "a"}, {RPC: "b"}}}}}
	var day wire.Day
	for _, rule := range []int{1, 2, config.MaxCosts} {
		day.Usage = append(day.Usage, wire.Usage{Plan: "p", Rule: rule, Name: config.PushedRule, Charged: 5})
	}
	const date = "2026-01-31"
	rows := Table(Query{By: ByCost, From: date, To: date}, map[string]wire.Day{date: day}, doc)
	if len(rows) != 1 || rows[0].Key != "p/2" || rows[0].Rule != config.PushedRule || rows[0].Charged != 15 {
		t.Errorf("%+v", rows)
	}
}
