package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// A request costs 30 of 100 credits, so the fourth is refused while a tenth is left.
func TestSpentFollowsRefusalsCorrectionsAndRenames(t *testing.T) {
	e2e.Virtual(t, testSpentFollowsRefusalsCorrectionsAndRenames)
}

func testSpentFollowsRefusalsCorrectionsAndRenames(t *testing.T) {
	hook := &chat{}
	server := e2e.NewServer(t, hook)
	file := filepath.Join(t.TempDir(), "url")
	rig.Must(t, os.WriteFile(file, []byte(server.URL), 0o600))
	const budget = `{"addresses":["127.0.0.0/8"],"budgets":{"coingecko":{"year":{"limit":100,"per":"8000h"}}}}`
	b := start(t, 1, fmt.Sprintf(`
rate_limit: {}
notify: [{url_file: %q, events: [spent, breaker_open]}]
plans:
  credits: {unit: credits, windows: {year: {limit: 1M, per: 8000h}}, costs: [{path: /test, cost: 30}]}
  calls: {unit: calls, windows: {year: {limit: 1M, per: 8000h}}}
providers:
  coingecko: {upstream: "http://127.0.0.1:1", plan: credits, cache_mode: "off", auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}
callers: {job: %s}
`, file, budget))
	spendAll := func() {
		b.Cluster.Client.Eventually("the budget is spent", func() bool {
			return strings.Contains(b.Get(b.URL(0)+"/coingecko/test").Body, "the request costs 30, 10 left")
		})
	}
	confirmed := func(n int) {
		b.Cluster.Client.Eventually(fmt.Sprint(n, " notifications"), func() bool { _, all := hook.got(); return len(all) >= n })
	}
	spendAll()
	confirmed(1)
	b.API("PUT", "/api/v1/budgets/job/coingecko/windows/year/used?wait=5s", `{"used":60}`)
	spendAll()
	confirmed(2)
	b.API("PATCH", "/api/v1/config?wait=5s", `{"callers":{"job":null,"batch":`+budget+`}}`)
	spendAll()
	// Messages are in order, so the next one shows that the rename has caused none.
	b.API("POST", "/api/v1/breakers/coingecko/trip", "")
	confirmed(3)
	_, all := hook.got()
	var events []string
	for _, n := range all {
		events = append(events, n.Event+" "+n.Caller)
	}
	if got := strings.Join(events, ", "); got != "spent job, spent job, breaker_open " {
		t.Errorf("confirmed %+v", all)
	}
	preview := b.API("PATCH", "/api/v1/config?dry_run=true", `{"providers":{"coingecko":{"plan":"calls"}}}`).Body
	if !strings.Contains(preview, "now counts calls instead of credits") {
		t.Errorf("the dry run: %s", preview)
	}
}
