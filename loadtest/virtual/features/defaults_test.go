package features

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// statusOf is that of the controller, or of the node if there is none.
func statusOf(c *e2e.Cluster) status.Document {
	if c.Controller != nil {
		return c.Controller.Status()
	}
	return c.Nodes[0].Status()
}

func TestPollsOfAQueueTakeDifferentJobs(t *testing.T) {
	for _, row := range []struct {
		settings, lifetime string
		jobs               int64
	}{
		{"auth: {type: none}", "", 3},
		{"auth: {type: bearer, value_env: ALCHEMY_API_KEY}, max_concurrent: 4", "", 3},
		{"auth: {type: none}", "max-age=60", 1},
		{"cache_ttl: 60s", "", 1},
		{"cache_lifetimes: [{match: [/jobs/*], ttl: 5s}]", "", 1},
		{"cache_mode: rfc9111, cache_lifetimes: [{match: [/jobs/*], ttl: 5s}]", "", 1},
		{"preset: zerion", "", 1},
	} {
		onOneOrThreeNodes(t, row.settings+row.lifetime, func(t *testing.T, start func(string) *e2e.Cluster) {
			var jobs atomic.Int64
			queue := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if row.lifetime != "" {
					w.Header().Set("Cache-Control", row.lifetime)
				}
				fmt.Fprint(w, jobs.Add(1))
			}))
			c := start(fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: %q, %s}}", queue.URL, row.settings))
			for range 3 {
				c.Client.Get(c.URL(0) + "/api/jobs/next")
			}
			if jobs.Load() != row.jobs {
				t.Errorf("three polls have taken %d jobs, want %d", jobs.Load(), row.jobs)
			}
		})
	}
}

func TestRestartedWorkerLosesNoMessage(t *testing.T) {
	for _, settings := range []string{"max_wait: 0s", "max_concurrent: 4", "max_concurrent: 4, cache_ttl: 5s", "max_concurrent: 4, cache_mode: 'off'"} {
		onOneOrThreeNodes(t, settings, func(t *testing.T, start func(string) *e2e.Cluster) {
			messages := make(chan string, 2)
			queue := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				select {
				case m := <-messages:
					fmt.Fprint(w, m)
				case <-r.Context().Done():
				}
			}))
			c := start(fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: %q, %s}}", queue.URL, settings))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			poll, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL(0)+"/api/messages", http.NoBody)
			rig.Must(t, err)
			if response, err := c.Client.Transport.RoundTrip(poll); err == nil {
				response.Body.Close()
				t.Fatalf("the poll has got %s", response.Status)
			}
			time.Sleep(3 * time.Second) // virtual
			messages <- "first"
			time.Sleep(time.Second) // virtual
			messages <- "second"
			if got := c.Client.Get(c.URL(0) + "/api/messages"); got.Body != "first" {
				t.Errorf("the next poll has got %d %s", got.Status, got.Body)
			}
		})
	}
}

func TestTenAMinuteMeansTenInAnyMinute(t *testing.T) {
	for name, settings := range map[string]string{
		"the guides' rate": "}}\nrate_limit: {per_provider: {api: {rate: 10/m}}}",
		"a plan":           ", plan: p}}\nplans: {p: {windows: {minute: {limit: 10, per: 1m}}}}",
		"an extended plan": ", plan: p}}\nplans: {p: {extends: github-token, windows: {minute: {limit: 10, per: 60s}}}}",
		"a budget":         "}}\ncallers: {anonymous: {budgets: {api: {minute: {limit: 10, per: 1m}}}}}",
	} {
		onOneOrThreeNodes(t, name, func(t *testing.T, start func(string) *e2e.Cluster) {
			var mu sync.Mutex
			var arrivals []time.Time
			provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				arrivals = append(arrivals, time.Now())
			}))
			c := start(fmt.Sprintf("providers: {api: {upstream: %q%s", provider.URL, settings))
			time.Sleep(time.Minute) // virtual
			urls := c.URLs("/api/today")
			for i := range 260 {
				c.Client.Get(urls[i%len(urls)])
				time.Sleep(500 * time.Millisecond) // virtual
			}
			mu.Lock()
			defer mu.Unlock()
			if len(arrivals) < 15 {
				t.Errorf("only %d requests have passed in two minutes", len(arrivals))
			}
			for i := 10; i < len(arrivals); i++ {
				if span := arrivals[i].Sub(arrivals[i-10]); span < time.Minute {
					t.Fatalf("eleven requests have arrived within %v", span)
				}
			}
		})
	}
}

func TestOwnCostRuleKeepsTheBuiltInPrices(t *testing.T) {
	const mine = "costs: [{rpc: my_method, cost: 5}]"
	for _, plan := range []string{
		"extends: alchemy-free, windows: {month: {limit: 400}}, " + mine,
		"windows: {month: {limit: 400, per: month}}",
		"unit: CU, windows: {month: {limit: 400, per: month}}, " + mine,
	} {
		onOneOrThreeNodes(t, plan, func(t *testing.T, start func(string) *e2e.Cluster) {
			var billed atomic.Int64
			provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				billed.Add(20)
				fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"result":"0x1"}`)
			}))
			c := start(fmt.Sprintf("providers: {api: {preset: alchemy-free, upstream: %q}}\nplans: {alchemy-free: {%s}}", provider.URL, plan))
			urls := c.URLs("/api/")
			for i := range 40 {
				c.Client.Send(http.MethodPost, urls[i%len(urls)], `{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["0x1","latest"]}`)
				time.Sleep(time.Second) // virtual
			}
			if got := billed.Load(); got > 400 || got < 300 {
				t.Errorf("%d CU of 400 are billed", got)
			}
		})
	}
}

func TestStatusListsAKeyWithoutAPlan(t *testing.T) {
	for settings, isListed := range map[string]bool{
		"preset: zerion": true,
		"auth: {type: bearer, value_env: ALCHEMY_API_KEY}": true,
		"preset: zerion, plan: ''":                         false,
		"preset: zerion-developer":                         false,
		"auth: {type: none}":                               false,
	} {
		onOneOrThreeNodes(t, settings, func(t *testing.T, start func(string) *e2e.Cluster) {
			provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			c := start(fmt.Sprintf("providers: {api: {upstream: %q, %s}, unused: {upstream: %[1]q, auth: {type: bearer, value_env: UNSET}}}", provider.URL, settings))
			time.Sleep(5 * time.Second) // virtual
			for _, path := range []string{"/api/today", "/health", "/ready"} {
				if got := c.Client.Get(c.URL(0) + path); got.Status != http.StatusOK {
					t.Errorf("%s: %d %s", path, got.Status, got.Body)
				}
			}
			var listed []string
			problems := statusOf(c).Problems
			if i := slices.IndexFunc(problems, func(p status.Problem) bool { return p.Kind == "plan_not_set" }); i >= 0 {
				listed = problems[i].Subjects
			}
			if want := map[bool]string{true: "api"}[isListed]; strings.Join(listed, " ") != want {
				t.Errorf("the status lists %v, want %q", listed, want)
			}
		})
	}
}
