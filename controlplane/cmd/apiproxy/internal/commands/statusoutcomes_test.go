package commands

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

func TestStatusNamesCauseAndRemedy(t *testing.T) {
	refused := status.Outcomes{Refused: 2, Causes: []status.Cause{{Class: status.ClassRefused, Cause: "unpriced", PerSecond: 2}}}
	doc := status.Document{
		Config:    status.Config{FileProblem: "line 3"},
		Nodes:     []status.Node{{State: status.Live}, {ID: "crashed", State: status.Gone}, {ID: "stopped", State: status.Gone, Left: true}},
		Providers: map[string]status.Provider{"web": {Outcomes: refused}},
		Callers:   []status.Caller{{Name: "idle"}, {Name: "job", Outcomes: refused}},
		Attention: []status.Attention{{Provider: "web", Callers: []string{"job"}, Cause: "unpriced", Ratio: 1, Text: "Unpriced", Remedy: "Allow it."}},
	}
	doc.Problems = doc.FindProblems()
	var out strings.Builder
	err := drawTo(&out, func(t *table) { drawStatus(t, &doc) })
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"not applied: line 3", "! Unpriced request", "100 % of the requests to web", "1 of 2 nodes are live", "! Node gone: crashed Restart",
		"stop sending them. apiproxy config set callers.job.allow_unpriced=true",
		"crashed gone", "Left the cluster: stopped",
		"web 2/s refused Unpriced request", "MAIN CAUSE job 2/s 0 % 100 % 0 % 0 %",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("without %q:\n%s", want, &out)
		}
	}
}

func TestSpentBy(t *testing.T) {
	now := time.Now()
	later := now.Add(time.Minute)
	for _, row := range []struct {
		used     float64
		forecast *time.Time
		want     string
	}{{5, nil, "-"}, {5, &later, moment(&later)}, {9, &now, "already spent"}, {10, &later, "already spent"}} {
		if got := spentBy(&status.Window{Limit: 10, Used: row.used, Forecast: row.forecast}, now); got != row.want {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}

// statusWords is the output of apiproxy status, with single spaces.
func statusWords(t *testing.T, doc *status.Document) string {
	t.Helper()
	var out strings.Builder
	if err := drawTo(&out, func(to *table) { drawStatus(to, doc) }); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestManyProvidersDoNotBuryOneInTrouble(t *testing.T) {
	doc := status.Document{Providers: map[string]status.Provider{"web": {StalePerSecond: 1, Outcomes: status.Outcomes{Served: 1}}}}
	for _, name := range "abcdefg" {
		doc.Providers[string(name)] = status.Provider{}
	}
	got := statusWords(t, &doc)
	if strings.Count(got, "callers get") != 1 || !strings.Contains(got, "web callers get !") || !strings.Contains(got, "f and 1 more") {
		t.Error(got)
	}
}

func TestStatusNamesStaleResponsesAndDoubtfulSpares(t *testing.T) {
	served := status.Outcomes{Served: 2}
	got := statusWords(t, &status.Document{
		Providers: map[string]status.Provider{"rpc": {StalePerSecond: 1, Outcomes: served, DoubtfulSpares: []string{"rpc/spare"}}},
		Callers:   []status.Caller{{Name: "job", Outcomes: served}},
	})
	for _, want := range []string{"100 % (50 % stale)", "CALLER REQUESTS FRESH OR STALE", "transactions avoid rpc/spare"} {
		if !strings.Contains(got, want) {
			t.Errorf("without %q: %s", want, got)
		}
	}
}
