package cluster

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

const budgeted = clustertest.HighLimits + `
callers:
  job: {addresses: [127.0.0.0/8], budgets: {zerion: {month: {limit: 20, per: month, warn: 50%}}}}
`

// A budget's total outlasts the controller and a new name, and an operator can correct it.
func TestBudgetInACluster(t *testing.T) { e2e.Virtual(t, testBudgetInACluster) }

func testBudgetInACluster(t *testing.T) {
	b := start(t, 2, budgeted)
	spend := func(n, want int) {
		t.Helper()
		served := 0
		for i := range n {
			switch a := b.Send("POST", b.URL(i%2)+"/zerion/bytes/1", ""); {
			case a.Status == 200:
				served++
			case a.Status != 429 || !strings.Contains(a.Body, `"limit":"caller"`):
				t.Fatalf("%d %s", a.Status, a.Body)
			}
		}
		if served != want {
			t.Fatalf("%d of %d were served, want %d", served, n, want)
		}
	}
	shows := func(caller string, used float64) {
		t.Helper()
		var got struct{ Budgets []status.Budget }
		var text string
		e2e.Eventually(t, "the budget is shown", func() bool {
			a, err := b.Try("GET", b.ControlURL()+"/api/v1/budgets", "", "Authorization", "Bearer "+clustertest.Token)
			text = a.Body
			if err != nil || a.Status != 200 {
				return false
			}
			clustertest.Decode(t, text, &got)
			return len(got.Budgets) == 1 && got.Budgets[0].Caller == caller && got.Budgets[0].Windows[0].Used == used
		}, func() string { return text })
	}
	spend(12, 12)
	shows("job", 12)

	rig.Must(t, b.StopController(t.Context()))
	rig.Must(t, b.StartController())
	b.Converged(2)
	b.Change("PATCH", "/api/v1/config?wait=5s",
		`{"callers": {"job": null, "batch": {"addresses": ["127.0.0.0/8"], "budgets": {"zerion": {"month": {"limit": 20, "per": "month"}}}}}}`,
		"Content-Type", "application/merge-patch+json")
	shows("batch", 12)
	b.API("PUT", "/api/v1/budgets/batch/zerion/windows/month/used?wait=5s", `{"used": 15}`)
	spend(10, 5)
	shows("batch", 20)
}
