package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

func TestAdvisedCommandUnlocksOverage(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"monthly_call_credit":100000,"current_total_monthly_calls":100000}`)
		}))
		b := start(t, 2, fmt.Sprintf("providers: {api: {preset: coingecko-basic, upstream: %q}}", provider.URL),
			func(o *cluster.Options) { o.RealProviders, o.Lookup = true, secretByName })
		want := func(status int) {
			t.Helper()
			time.Sleep(15 * time.Second) // virtual
			for i := range 30 {
				if a := b.Send("POST", b.URL(i%2)+"/api/item", ""); a.Status != status {
					t.Fatalf("request %d: got %d, want %d: %s", i, a.Status, status, a.Body)
				}
			}
		}
		want(http.StatusTooManyRequests)

		const set, resume = "apiproxy config set plans.coingecko-basic.usage.limit= --wait", "apiproxy accounts resume api/default"
		if a := b.API("PUT", "/api/v1/limits/per_provider/api/windows/month", `{"limit":"150k"}`); !strings.Contains(a.Body, set) {
			t.Errorf("the raise does not warn: %s", a.Body)
		}
		want(http.StatusTooManyRequests)
		if p := problemOfKind(b.Controller.Status(), "lower_limit_stated"); p.Command != set+" && "+resume {
			t.Errorf("the status advises %+v", p)
		}

		b.API("PATCH", "/api/v1/config?wait=30s", `{"plans":{"coingecko-basic":{"usage":{"limit":null}}}}`, "Content-Type", "application/merge-patch+json", "If-Match", "*")
		b.API("POST", "/api/v1/accounts/api/default/resume", "{}")
		want(http.StatusOK)
	})
}
