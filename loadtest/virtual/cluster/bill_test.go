package cluster

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// The bill by caller has each request once, also those made while there was no controller.
func TestBillByCaller(t *testing.T) { e2e.Virtual(t, testBillByCaller) }

func testBillByCaller(t *testing.T) {
	const secret = "the-token-of-the-job"
	b := start(t, 2, fmt.Sprintf(`
rate_limit: {}
plans:
  p: {unit: CU, windows: {month: {limit: 1M, per: month}}, costs: [{path: "*", cost: 10}], price: {amount: 0.45, per: 1k, currency: USD}}
providers:
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", plan: p, cache_mode: "off", auth: {type: basic, username_env: ZERION_API_KEY}}
  coingecko: {prefix: /coingecko/, upstream: "http://127.0.0.1:1", cache_mode: "off", auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}
callers:
  job: {tokens: [{name: a, sha256: "%x"}]}
`, sha256.Sum256([]byte(secret))))
	use := func() {
		b.statuses("/zerion/test?proxy_token="+secret, 200)
		b.statuses("/coingecko/test?proxy_token="+secret, 200)
		b.statuses("/zerion/test", 200)
	}
	billed := func(lines ...string) {
		b.Eventually(strings.Join(lines, " "), func() bool {
			got := strings.Split(strings.TrimSpace(b.API("GET", "/api/v1/usage?format=csv&by=caller", "").Body), "\n")[1:]
			same := len(got) == len(lines)
			for i := 0; same && i < len(lines); i++ {
				same = strings.HasPrefix(got[i], lines[i]) // the forecast depends on the date
			}
			return same
		})
	}
	use()
	billed("anonymous,2,20,0,0,CU,USD,0.009,0,", "job,2,20,0,0,CU,USD,0.009,0,", "job,2,2,0,0,requests,,,,")
	rig.Must(t, b.StopController(context.Background()))
	b.statuses("/coingecko/test?proxy_token="+secret, 200)
	rig.Must(t, b.StartController())
	b.Converged(2)
	b.Eventually("the page shows the stored days", func() bool {
		return strings.Contains(b.API("GET", "/status?format=html", "").Body, `<span class="what">job</span>`)
	})
	use()
	billed("anonymous,4,40,0,0,CU,USD,0.018,0,", "job,4,40,0,0,CU,USD,0.018,0,", "job,6,6,0,0,requests,,,,")
	if got := b.Metric(b.URL(0), `api_proxy_caller_units_total{caller="job",provider="zerion",unit="CU",result="charged"}`); got != 20 {
		t.Errorf("the metric of one node says %v, want 20", got)
	}
}
