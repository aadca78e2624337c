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
	for name, row := range map[string]struct {
		after    time.Duration
		waits    bool
		refusals []Attention
		want     string
	}{
		"its waits":            {time.Minute, true, nil, "demand_above_limit"},
		"its refusals":         {time.Hour, false, refusedAfter(0), "demand_above_limit"},
		"no trace":             {time.Minute, false, nil, ""},
		"a later queue":        {3 * time.Minute, true, nil, "long_waits"},
		"refusals and a queue": {3 * time.Minute, true, refusedAfter(0), "demand_above_limit long_waits"},
		"a later burst":        {time.Hour, false, refusedAfter(2 * time.Minute), "not_served"},
	} {
		doc := Document{GeneratedAt: ended.Add(row.after), Nodes: []Node{{}}, Providers: map[string]Provider{"api": {MostlyWaits: row.waits}}, Unresolved: row.refusals}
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
