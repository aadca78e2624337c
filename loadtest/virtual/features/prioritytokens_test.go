package features

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

// Each request reserves 400 of a minute's 10,000 tokens for a second, and costs 100 in the end.
const competingForTokens = `
plans:
  own:
    unit: tokens
    windows: {minute: {limit: 10000, per: minute}}
    quantities: {tokens: {at: [usage.total_tokens], estimate: {else: 400}}}
    costs: [{path: /*, cost_per: {tokens: 1}}]
`

func TestRunningServiceIsServedAtEstimatedCosts(t *testing.T) {
	_, withoutPlans, _ := strings.Cut(competingConfig(), "\nproviders:")
	for layout, nodes := range map[string]int{"standalone": 1, "fleet": 3} {
		t.Run(layout, func(t *testing.T) {
			e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
				provider := e2e.NewServer(t, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
					time.Sleep(time.Second) // virtual
					out.Header().Set("Content-Type", "application/json")
					_, _ = io.WriteString(out, `{"usage":{"total_tokens":100}}`)
				}))
				yaml := fmt.Sprint(competingForTokens, "providers:", strings.Replace(withoutPlans, "UPSTREAM", provider.URL, 1))
				w := &watched{t: t, Cluster: e2e.Start(t, nodes, yaml, func(o *cluster.Options) {
					if layout != "standalone" {
						e2e.Controlled(o)
					}
				})}
				senders := []sender{steady("high", 30), steady("a", 250).beginning(60)}
				served, refused := w.compete(1, 3, senders)
				if used := served[0].Load() + served[1].Load(); refused[0].Load() > 0 || used < 190 {
					t.Errorf("the service is refused %d times, and %d of 200 requests are served", refused[0].Load(), used)
				}
			})
		})
	}
}
