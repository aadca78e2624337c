package status

import (
	"strings"
	"testing"
	"time"
)

func TestAftermathOfAnOverload(t *testing.T) {
	ended := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	refusedAfter := func(d time.Duration) []Attention {
		return []Attention{{Provider: "api", Cause: "plan_rate", LastAt: ended.Add(d)}}
	}
	waited := Provider{MostlyWaits: true}
	for name, row := range map[string]struct {
		after    time.Duration
		provider Provider
		refusals []Attention
		want     string
	}{
		"its waits":            {time.Minute, waited, nil, "demand_above_limit"},
		"its refusals":         {time.Hour, Provider{}, refusedAfter(0), "demand_above_limit"},
		"no trace":             {time.Minute, Provider{}, nil, ""},
		"a later queue":        {3 * time.Minute, waited, nil, "long_waits"},
		"refusals and a queue": {3 * time.Minute, waited, refusedAfter(0), "demand_above_limit long_waits"},
		"waits at the cap":     {time.Minute, Provider{MostlyWaits: true, WaitsAtCap: true}, nil, "demand_above_limit"},
		"a queue at the cap":   {time.Minute, Provider{MostlyWaits: true, WaitsAtCap: true, Waiting: 9}, nil, "demand_above_limit waits_at_cap"},
		"a later burst":        {time.Hour, Provider{}, refusedAfter(2 * time.Minute), "not_served"},
	} {
		doc := Document{GeneratedAt: ended.Add(row.after), Nodes: []Node{{}}, Providers: map[string]Provider{"api": row.provider}, Unresolved: row.refusals}
		doc.rememberOverloads(map[string]time.Time{"api": ended})
		var kinds []string
		for _, p := range doc.FindProblems() {
			kinds = append(kinds, p.Kind)
		}
		if got := strings.Join(kinds, " "); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
