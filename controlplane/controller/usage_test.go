package controller

import (
	"encoding/json"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// A node counts on when a month ends. What it has used until then belongs to that month, also
// after the day was stored and forgotten.
func TestUsageOverAChangeOfMonth(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	now := time.Now().UTC()
	began := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
	last, first := usage.Date(began.AddDate(0, 0, -1)), usage.Date(began)
	charged := func(by, from, to string) map[string]float64 {
		t.Helper()
		var table struct {
			Rows []struct {
				Key     string
				Charged float64
			}
		}
		code, text := call(t, c, "GET", "/api/v1/usage?by="+by+"&from="+from+"&to="+to, "")
		if err := json.Unmarshal([]byte(text), &table); err != nil || code != 200 {
			t.Fatalf("%d %s", code, text)
		}
		rows := map[string]float64{}
		for _, r := range table.Rows {
			rows[r.Key] = r.Charged
		}
		return rows
	}
	for _, step := range []struct {
		at    time.Time
		total int64 // that the node has counted since its start
	}{{began.Add(-2 * time.Second), 10_000}, {began.Add(-time.Millisecond), 11_500}, {began, 15_500}, {began.Add(time.Minute), 20_000}} {
		c.usage.Report(step.at, "node", []wire.Usage{{Provider: "p", Account: "p/main", Plan: "plan", Amounts: wire.Amounts{Charged: step.total}}})
		c.store.WriteUsage(t.Context(), c.usage, 1)
		c.usage.Forget(step.at)
	}
	for _, row := range []struct {
		by, from, to, key string
		want              float64
	}{
		{"account", last, last, "p/main", 11.5},
		{"account", first, first, "p/main", 8.5},
		{"account", last, first, "p/main", 20},
		{"day", last, first, last, 11.5},
		{"day", last, first, first, 8.5},
	} {
		if got := charged(row.by, row.from, row.to)[row.key]; got != row.want {
			t.Errorf("by %s from %s to %s: %s was charged %v, want %v", row.by, row.from, row.to, row.key, got, row.want)
		}
	}
}
