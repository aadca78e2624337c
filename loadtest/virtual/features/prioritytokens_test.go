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

// competeWithPlan is competeIn with other plans, before a provider that takes that long and reports 100 tokens.
func competeWithPlan(t *testing.T, plans string, latency time.Duration, test func(w *watched)) {
	_, withoutPlans, _ := strings.Cut(competingConfig(), "\nproviders:")
	for layout, nodes := range map[string]int{"standalone": 1, "fleet": 3} {
		t.Run(layout, func(t *testing.T) {
			e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
				provider := e2e.NewServer(t, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
					time.Sleep(latency) // virtual
					out.Header().Set("Content-Type", "application/json")
					_, _ = io.WriteString(out, `{"usage":{"total_tokens":100}}`)
				}))
				yaml := fmt.Sprint(plans, "providers:", strings.Replace(withoutPlans, "UPSTREAM", provider.URL, 1))
				test(&watched{t: t, Cluster: e2e.Start(t, nodes, yaml, func(o *cluster.Options) {
					if layout != "standalone" {
						e2e.Controlled(o)
					}
				})})
			})
		})
	}
}

func TestRunningServiceIsServedAtEstimatedCosts(t *testing.T) {
	competeWithPlan(t, competingForTokens, time.Second, func(w *watched) {
		served, refused := w.compete(1, 3, []sender{steady("high", 30), steady("a", 250).beginning(60)})
		if used := served[0].Load() + served[1].Load(); refused[0].Load() > 0 || used < 190 {
			w.t.Errorf("the service is refused %d times, and %d of 200 requests are served", refused[0].Load(), used)
		}
	})
}

// The first sender's load fits beside what the higher caller can really use.
func TestNoUnitsAreKeptForDemandThatTheMinuteCannotServe(t *testing.T) {
	const withRate = "plans: {own: {windows: {minute: {limit: 100, per: minute}, rate: {limit: 5, per: 1s, shape: bucket}}}}\n"
	for name, row := range map[string]struct {
		plans   string
		latency time.Duration
		senders []sender
	}{
		"estimates beyond the limit": {competingForTokens, 3 * time.Second, []sender{bursts("a", 10, 2), bursts("high", 80, 30)}},
		"refusals of a rate limit": {withRate, 0, []sender{
			steady("a", 240).beginning(60).ending(75), steady("a", 240).beginning(120).ending(135), bursts("high", 150, 40),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			competeWithPlan(t, row.plans, row.latency, func(w *watched) {
				served, refused := w.compete(1, 3, row.senders)
				for i, s := range row.senders[:len(row.senders)-1] {
					if refused[i].Load() > 0 || served[i].Load() == 0 {
						w.t.Errorf("%+v is refused %d times, and served %d times", s, refused[i].Load(), served[i].Load())
					}
				}
			})
		})
	}
}

// Estimates leave the end of each minute unused. The service's refusals in the first one still count as demand.
func TestServiceIsServedFromTheSecondMinuteAtLargeEstimates(t *testing.T) {
	competeWithPlan(t, strings.Replace(competingForTokens, "else: 400", "else: 800", 1), 2*time.Second, func(w *watched) {
		if _, refused := w.compete(1, 3, []sender{steady("high", 30), steady("a", 120)}); refused[0].Load() > 0 {
			w.t.Errorf("the service is refused %d times", refused[0].Load())
		}
	})
}

// Its estimates that are open at each reset use that minute up, so they must stay in its expected demand.
func TestSlowServiceIsServedBesideAJob(t *testing.T) {
	competeWithPlan(t, competingForTokens, 20*time.Second, func(w *watched) {
		if _, refused := w.compete(1, 5, []sender{steady("high", 12), steady("a", 120).beginning(60)}); refused[0].Load() > 0 {
			w.t.Errorf("the service is refused %d times", refused[0].Load())
		}
	})
}
