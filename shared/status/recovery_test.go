package status

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestWhenFailuresEnd(t *testing.T) {
	now := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	ago := func(seconds int64) int64 { return now.UnixMicro() - seconds*1e6 }
	doc, _, err := config.Parse([]byte(`providers: {api: {upstream: "http://127.0.0.1:1"}}`))
	if err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct {
		cause             string
		failed, succeeded int64 // seconds ago
		served            int64
		want              string
	}{
		"a minute of successes": {"timeout", 61, 1, 30, ""},
		"less than a minute":    {"timeout", 50, 1, 30, "The provider does not respond in time"},
		"only cache hits":       {"timeout", 300, 400, 30, "The provider did not respond in time"},
		"little traffic":        {"timeout", 300, 1, 2, "The provider did not respond in time"},
		"refusals":              {"denied", 300, 1, 30, "Denied by an access rule"},
	} {
		const failures = 50
		history := wire.History{ServedAt: ago(1), SuccessAt: ago(row.succeeded), Requests: wire.Recent{Long: failures + row.served}}
		failed := wire.Unresolved{Provider: "api", Class: Describe(row.cause).Class, Cause: row.cause, At: []int64{ago(row.failed)}, Count: wire.Recent{Long: failures}}
		stats := &wire.Stats{Providers: []wire.ProviderStats{{Name: "api", History: history}}, Outcomes: &wire.Outcomes{Unresolved: []wire.Unresolved{failed}}}
		summary := Summarize(Cluster{Now: now, Document: doc, Members: []Member{{State: Live, Stats: stats}}})
		got := ""
		for _, p := range summary.FindProblems() {
			if p.Kind == kindNotServed {
				got += p.Text
			}
		}
		if got != row.want {
			t.Errorf("%s: %q, want %q", name, got, row.want)
		}
	}
}
