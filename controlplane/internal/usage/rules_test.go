package usage

import (
	"testing"
	"time"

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

// Release 0.14.0 reports pushed messages at the index after the last rule, which is NoRule in a full plan.
func TestPushedMessagesAndUnmatchedRequestsStayApart(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	doc := &config.Document{Plans: map[string]*config.Plan{"full": {Costs: make([]config.Cost, config.MaxCosts)}}}
	for _, pushed := range []int{wire.NoRule, wire.PushedRule} {
		l := New(now, wire.Day{}, nil)
		l.Configure(doc)
		for range 3 {
			l.Report(now, "node", []wire.Usage{
				{Plan: "full", Rule: wire.NoRule, Requests: 1},
				{Plan: "full", Rule: pushed, Name: config.PushedRule, Charged: 428_000},
			})
		}
		sums := NewSums(Query{By: ByCost, From: Date(now), To: Date(now), Now: now}, doc)
		sums.Add(Date(now), l.Recent()[Date(now)])
		rows := sums.Rows()
		if len(rows) != 2 || rows[0].Key != "full/100" || rows[0].Charged != 428_000 || rows[1].Key != "full/none" || rows[1].Requests != 1 {
			t.Errorf("pushed at %d: %+v", pushed, rows)
		}
	}
}
