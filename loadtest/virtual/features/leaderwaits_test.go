package features

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

func TestMetricCountsWaitsForLeader(t *testing.T) {
	const (
		document = `
plans: {p: {windows: {%s}, costs: [{path: /expensive, cost: 900}, {path: "*", cost: 1}]}}
providers: {api: {upstream: %q, plan: p, max_wait: 20s, auth: {type: none}}}`
		bucket  = "bucket: {limit: 1000, per: 5s, shape: bucket}"
		rolling = "rolling: {limit: 1000, per: 5s, shape: rolling}"
		period  = "period: {limit: 1000, per: 10s, shape: period}"
	)
	for _, test := range []struct {
		name, windows string
		standalone    bool
		requests      int
		want          float64
	}{
		{name: "bucket", windows: bucket, requests: 2, want: 1},
		{name: "rolling", windows: rolling, requests: 2, want: 1},
		{name: "period", windows: period, requests: 2, want: 1},
		{name: "two windows", windows: period + ", other-" + period, requests: 1, want: 1},
		{name: "standalone", windows: bucket + ", " + period, standalone: true, requests: 2},
		{name: "local", windows: "bucket: {limit: 1M, per: 1s, shape: bucket}", requests: 2},
	} {
		e2e.RunVirtual(t, test.name, func(t *testing.T) {
			provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			c := e2e.Start(t, 2, fmt.Sprintf(document, test.windows, provider.URL), func(o *cluster.Options) {
				if !test.standalone {
					e2e.Controlled(o)
				}
			})
			time.Sleep(6 * time.Second) // virtual
			// Of 1,000 units, the first request needs more than this node has. The second needs a refill.
			for i := range test.requests {
				a := c.Client.Get(c.URL(1) + "/api/expensive")
				if a.Status != http.StatusOK {
					t.Fatalf("request %d: %d %s", i+1, a.Status, a.Body)
				}
				series := e2e.Series(t, c.Client.Get(c.URL(1)+"/metrics").Body)
				got, ok := series[`api_proxy_leader_waits_total{provider="api"}`]
				if !ok || got != test.want {
					t.Errorf("after request %d: %v waits (exported: %v), want %v", i+1, got, ok, test.want)
				}
				time.Sleep(300 * time.Millisecond) // virtual
			}
		})
	}
}

// An active caller's budget rests at the nodes, however many of them share its requests.
func TestBudgetsAreDecidedLocally(t *testing.T) {
	const (
		document = `
providers: {api: {upstream: %q, cache_mode: "off", auth: {type: none}}}
callers: {anonymous: {budgets: {api: {month: {limit: 5M, per: month}}}}}`
		requests = 100
	)
	for _, nodes := range []int{3, 10} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			c := e2e.Start(t, nodes, fmt.Sprintf(document, provider.URL), e2e.Controlled)
			time.Sleep(6 * time.Second) // virtual
			for i := range requests {
				a := c.Client.Get(c.URL(i%nodes) + "/api/")
				if a.Status != http.StatusOK {
					t.Fatalf("request %d: %d %s", i+1, a.Status, a.Body)
				}
				time.Sleep(200 * time.Millisecond) // virtual
			}
			for i := range nodes {
				series := e2e.Series(t, c.Client.Get(c.URL(i)+"/metrics").Body)
				waits := series[`api_proxy_leader_waits_total{provider="api"}`]
				if waits != 1 {
					t.Errorf("%v requests at node %d waited for the leader, want only the first", waits, i)
				}
			}
		})
	}
}
