package usage

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestNamedProviderWithoutPlan(t *testing.T) {
	const date = "2026-03-09"
	used := wire.Usage{Requests: 3}
	used.Provider = "own"
	days := map[string]wire.Day{date: {Usage: []wire.Usage{used}}}
	for by, want := range map[string]int{ByDay: 1, ByProvider: 1, ByAccount: 0, ByCost: 0} {
		rows := Table(Query{By: by, From: date, To: date, Provider: "own"}, days, &config.Document{})
		if len(rows) != want || (want > 0 && rows[0].Requests != 3) {
			t.Errorf("by %s: %+v", by, rows)
		}
	}
}

// Table sums up all the days.
func Table(q Query, days map[string]wire.Day, doc *config.Document) []Row {
	sums := NewSums(q, doc)
	for date, day := range days {
		sums.Add(date, day)
	}
	return sums.Rows()
}
