package status

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestUnresolved(t *testing.T) {
	now := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	ago := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMicro() }
	doc, _, err := config.Parse([]byte(`
providers: {api: {upstream: "http://127.0.0.1:1"}}
callers: {job: {addresses: [192.0.2.0/24]}}`))
	if err != nil {
		t.Fatal(err)
	}
	const never = 9999
	for name, row := range map[string]struct {
		caller, cause                string
		missed                       []int // minutes ago, each at another node, of which the second is gone
		providerServed, callerServed int   // minutes ago, at a node that has stopped
		want                         int
	}{
		"three failures":           {"", "timeout", []int{3, 4, 5}, 7, never, 1},
		"two failures":             {"", "timeout", []int{3, 4}, 7, never, 0},
		"only a cache hit since":   {"job", "timeout", []int{3, 4, 5}, 2, 2, 1},
		"served since":             {"job", "denied", []int{3, 4, 5}, 2, 2, 0},
		"only others served since": {"job", "denied", []int{3, 4, 5}, 2, 7, 1},
		"a removed caller":         {"former", "denied", []int{3, 4, 5}, 2, never, 0},
		"almost a day":             {"", "timeout", []int{1437, 1438, 1439}, never, never, 1},
		"over a day":               {"", "timeout", []int{1439, 1440, 1441}, never, never, 0},
		"three 404s":               {"", "provider_4xx", []int{3, 7, 11}, 15, never, 1},
		"404s between successes":   {"", "provider_4xx", []int{3, 7, 11}, 5, never, 0},
		"a stranger keeps coming":  {"", "unknown_caller", []int{3, 7, 11}, 1, never, 1},
		"a stranger has stopped":   {"", "unknown_caller", []int{9, 13, 17}, 1, never, 0},
	} {
		c := Cluster{Now: now, Document: doc}
		c.Successes.Add(now, &wire.Stats{
			Providers: []wire.ProviderStats{{Name: "api", History: wire.History{ServedAt: ago(row.providerServed)}}},
			Outcomes:  &wire.Outcomes{CallersServedAt: map[string]int64{"job": ago(row.callerServed)}},
		})
		for i, minutes := range row.missed {
			missed := []wire.Unresolved{{Provider: "api", Caller: row.caller, Class: Describe(row.cause).Class, Cause: row.cause, At: []int64{ago(minutes)}}}
			c.Members = append(c.Members, Member{State: []string{Live, Gone}[i%2], Left: i%2 == 1, Stats: &wire.Stats{Outcomes: &wire.Outcomes{Unresolved: missed}}})
		}
		got := Summarize(c)
		got.Problems = got.FindProblems()
		if len(got.Problems) != row.want || (row.want > 0 && got.Unresolved[0].LastAt.UnixMicro() != ago(row.missed[0])) {
			t.Errorf("%s: %+v", name, got.Problems)
		}
		got.HideCallers()
		text, err := json.Marshal(got)
		if err != nil || strings.Contains(string(text), "job") {
			t.Errorf("%s: the caller is not hidden: %s, %v", name, text, err)
		}
	}
}
