package cluster

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// shownWindow is a window of a provider's first account in the /status at base.
func shownWindow(c *e2e.Client, base, provider, name string) status.Window {
	var doc status.Document
	clustertest.Decode(c.T, c.Get(base+"/status").Body, &doc)
	for _, a := range doc.Providers[provider].Accounts {
		for _, w := range a.Windows {
			if w.Name == name {
				return w
			}
		}
	}
	return status.Window{}
}

func TestLowerTierThanThePreset(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes), func(t *testing.T) {
			c := e2e.Start(t, nodes, `rate_limit: {}
providers: {zerion: {preset: zerion-developer, upstream: "http://127.0.0.1:1", max_wait: 30s, retry: {times: 0}}}`,
				func(o *cluster.Options) {
					if nodes > 1 {
						o.ControlListen = "127.0.0.1:0"
					}
				})
			rig.Must(t, c.Provider.Subscribe(true, "zerion-demo"))
			base := c.URL(0)
			if nodes > 1 {
				base = c.ControlURL()
			}
			var served atomic.Int64
			burst := func() {
				e2e.Together(4, func(i int) {
					if a, _ := c.Client.Try("GET", fmt.Sprint(c.URL(i%nodes), "/zerion/test?", served.Load(), "=", i), ""); a.Status == 200 {
						served.Add(1)
					}
				})
			}
			burst()
			c.Client.Eventually("both limits are capped", func() bool {
				second := shownWindow(c.Client, base, "zerion", "second")
				return second.Limit == 1 && second.Closed == nil && shownWindow(c.Client, base, "zerion", "day").Limit == 300
			})
			first, throttled := served.Load(), c.Provider.Stats(fakeprovider.Zerion).ByStatus[429]
			burst()
			if later := c.Provider.Stats(fakeprovider.Zerion).ByStatus[429] - throttled; later != 0 || served.Load() != first+4 {
				t.Errorf("of the second burst %d were served and %d throttled", served.Load()-first, later)
			}
			day := shownWindow(c.Client, base, "zerion", "day")
			if want := (status.Stated{Limit: 300, Configured: 2000, Source: "RateLimit-Org-Day-Limit"}); *day.Stated != want || day.Foreign > 0 {
				t.Errorf("the day is %+v, stated %+v", day, day.Stated)
			}
		})
	}
}

func TestStatedLimitIsNoConfiguration(t *testing.T) { e2e.Virtual(t, testStatedLimitIsNoConfiguration) }

func testStatedLimitIsNoConfiguration(t *testing.T) {
	var stated atomic.Int64
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Day-Limit", fmt.Sprint(stated.Load()))
	}))
	document := func(name string, limit int) string {
		return fmt.Sprintf(`rate_limit: {}
plans: {p: {windows: {day: {limit: %d, per: day}}, counters: [{window: day, limit: Day-Limit, remaining: Day-Left}]}}
providers: {%s: {prefix: /api/, upstream: %q, auth: {type: none}, plan: p, cache_mode: "off"}}`, limit, name, provider.URL)
	}
	b, name := start(t, 2, document("api", 1000)), "api"
	inForce := func(why string, limit float64) {
		t.Helper()
		b.Eventually(why, func() bool { return shownWindow(b.Cluster.Client, b.ControlURL(), name, "day").Limit == limit })
	}
	state := func(limit int64, want float64) {
		t.Helper()
		stated.Store(limit)
		b.Eventually(fmt.Sprint(limit, " is stated"), func() bool {
			b.Get(b.URL(0) + "/api/")
			day := shownWindow(b.Cluster.Client, b.ControlURL(), name, "day")
			return day.Limit == want && day.Stated != nil && day.Stated.Limit == float64(limit)
		})
		stated.Store(0) // This is ignored.
		b.Eventually("the other node has it", func() bool { return shownWindow(b.Cluster.Client, b.URL(1), name, "day").Limit == want })
		if a := b.Get(b.URL(1) + "/api/"); a.Status != 200 {
			t.Fatalf("with %d stated: %d %s", limit, a.Status, a.Body)
		}
	}

	state(5000, 1000)
	if adopt := shownWindow(b.Cluster.Client, b.ControlURL(), name, "day").Stated.Adopt; adopt != "apiproxy config set plans.p.windows.day.limit=5000" {
		t.Errorf("the command is %q", adopt)
	}
	state(900, 900)
	if published := b.API("GET", "/api/v1/config", "").Body; strings.Contains(published, `"limit":900`) {
		t.Errorf("the cap is in the configuration: %s", published)
	}
	rig.Must(t, b.StopController(context.Background()))
	rig.Must(t, b.StartController())
	b.Converged(2)
	inForce("the next leader has the cap", 900)

	b.API("POST", "/api/v1/accounts/api/default/resume?wait=30s", "{}")
	inForce("resume ends the cap", 1000)
	state(800, 800)
	name = "renamed"
	b.API("PUT", "/api/v1/config?wait=30s", document(name, 1000), "Content-Type", "application/yaml", "If-Match", "*")
	inForce("the cap follows a rename", 800)
	b.API("PUT", "/api/v1/config?wait=30s", document(name, 2000), "Content-Type", "application/yaml", "If-Match", "*")
	inForce("another configured limit ends the cap", 2000)
	b.API("PUT", "/api/v1/config?wait=30s", document(name, 1000), "Content-Type", "application/yaml", "If-Match", "*")
	inForce("it does not come back", 1000)
}

// The key has used 120k of its 500k, and 100k are configured.
func TestProbeOfALargerPlanIsShown(t *testing.T) { e2e.Virtual(t, testProbeOfALargerPlanIsShown) }

func testProbeOfALargerPlanIsShown(t *testing.T) {
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"monthly_call_credit":500000,"current_total_monthly_calls":120000}`)
	}))
	c := e2e.Start(t, 1, fmt.Sprintf(`rate_limit: {}
plans: {p: {windows: {month: {limit: 100k, per: month}}}}
providers: {api: {upstream: %q, auth: {type: none}, plan: p, cache_mode: "off",
  accounts: {main: {usage: {url: "%[1]s/key", window: month, used: current_total_monthly_calls, limit: monthly_call_credit}}}}}`, provider.URL),
		func(o *cluster.Options) { o.RealProviders, o.Lookup = true, secretByName })
	c.Client.Eventually("the operator is told", func() bool { return shownWindow(c.Client, c.URL(0), "api", "month").Stated.IsHigher() })
	c.Client.Eventually("a refused caller is told too", func() bool {
		return strings.Contains(c.Client.Get(c.URL(0)+"/api/").Body, "the provider states a limit of 500000")
	})
	if month := shownWindow(c.Client, c.URL(0), "api", "month"); month.Limit != 100_000 || month.Stated.Source != "usage probe" {
		t.Errorf("the month is %+v", month)
	}
}
