package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

func statusOf(c *e2e.Cluster) status.Document {
	if c.Controller != nil {
		return c.Controller.Status()
	}
	return c.Nodes[0].Status()
}

func TestStatusTellsDemandFromBursts(t *testing.T) {
	// Zerion's plan allows 3 requests a second, and the preset lets them wait for 5 s.
	workers := func(count int) func(get func()) {
		return func(get func()) {
			end := time.Now().Add(30 * time.Second)
			e2e.Together(count, func(int) {
				for time.Now().Before(end) {
					get()
				}
			})
		}
	}
	every := func(interval time.Duration, rounds, atOnce int) func(get func()) {
		return func(get func()) {
			var requests sync.WaitGroup
			for range rounds {
				for range atOnce {
					requests.Go(get)
				}
				time.Sleep(interval) // virtual
			}
			requests.Wait()
		}
	}
	for name, row := range map[string]struct {
		send        func(get func())
		readAt      time.Duration
		kind        string
		least, most float64 // These bound the needed rate.
	}{
		"a pool of workers":  {workers(12), 25 * time.Second, "long_waits", 9, 12},
		"a single worker":    {workers(1), 25 * time.Second, "", 0, 0},
		"a steady excess":    {every(100*time.Millisecond, 300, 1), 25 * time.Second, "demand_above_limit", 9, 11},
		"one burst":          {every(0, 1, 60), 8 * time.Second, "not_served", 0, 0},
		"after a long burst": {every(80*time.Millisecond, 48, 1), 90 * time.Second, "not_served", 0, 0},
		"one page at a time": {every(0, 1, 15), 8 * time.Second, "", 0, 0},
	} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				time.Sleep(20 * time.Millisecond) // virtual
			}))
			c := launch(fmt.Sprintf("providers: {api: {preset: zerion-developer, upstream: %q}}", upstream.URL))
			var wallet atomic.Int64
			var traffic sync.WaitGroup
			defer traffic.Wait()
			traffic.Go(func() {
				row.send(func() {
					n := int(wallet.Add(1))
					c.Client.Get(fmt.Sprintf("%s/api/v1/wallets/%d/portfolio", c.URL(n%len(c.Nodes)), n))
				})
			})
			time.Sleep(row.readAt) // virtual
			doc := statusOf(c)
			problems := slices.DeleteFunc(doc.Problems, func(p status.Problem) bool { return p.Kind == "quota_runs_out" })
			var found status.Problem
			if len(problems) > 0 {
				found = problems[0]
			}
			p := doc.Providers["api"]
			if len(problems) > 1 || found.Kind != row.kind || p.NeededRate < row.least || p.NeededRate > row.most {
				t.Fatalf("the needed rate is %v, and the problems are %+v", p.NeededRate, problems)
			}
			if advised := strings.Contains(found.Command, "max_wait"); advised != (row.kind == "not_served") {
				t.Errorf("the command is %q", found.Command)
			}
			if row.most > 0 && (p.CallerLatencyMS.P50 < 3000 || p.LatencyMS.P50 > 30 || !strings.Contains(found.Detail, fmt.Sprint(p.NeededRate))) {
				t.Errorf("callers see %+v, the provider takes %+v, and the detail is %q", p.CallerLatencyMS, p.LatencyMS, found.Detail)
			}
		})
	}
}

func TestStatusHasTheHintForAKeyOfTheOtherHost(t *testing.T) {
	standaloneAndOnThree(t, "coingecko", func(t *testing.T, launch func(string) *e2e.Cluster) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error_code":10011}`)
		}))
		c := launch(fmt.Sprintf("providers: {api: {preset: coingecko-basic, upstream: %q}}", upstream.URL))
		var hint string
		for range 3 {
			hint = c.Client.Get(c.URL(0) + "/api/api/v3/ping").Header.Get("X-Proxy-Hint")
		}
		time.Sleep(3 * time.Second) // virtual
		if all := statusOf(c).Problems; hint == "" || len(all) != 1 || !strings.Contains(all[0].Remedy, hint) {
			t.Errorf("the hint is %q, and the problems are %+v", hint, all)
		}
	})
}

func TestNetworkThatIsSwitchedOffIsNoWrongPath(t *testing.T) {
	standaloneAndOnThree(t, "alchemy", func(t *testing.T, launch func(string) *e2e.Cluster) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"error":{"code":-32600,"message":"BASE_MAINNET is not enabled for this app."}}`)
		}))
		c := launch(fmt.Sprintf("providers: {api: {preset: alchemy-free, upstream: %q}}", upstream.URL))
		for range 3 {
			_, _ = c.Client.Try(http.MethodPost, c.URL(0)+"/api", `{"jsonrpc":"2.0","id":1,"method":"eth_blockNumber"}`)
		}
		time.Sleep(3 * time.Second) // virtual
		doc := statusOf(c)
		if _, cause := problemAt(&doc, "api"); cause != "not_in_plan" || len(doc.Problems) != 1 || !strings.Contains(doc.Problems[0].Remedy, "dashboard") {
			t.Errorf("the problems are %+v", doc.Problems)
		}
	})
}

func TestRateOfZeroStatesAMinuteAtMost(t *testing.T) {
	e2e.RunVirtual(t, "standalone", func(t *testing.T) {
		c := e2e.Start(t, 1, withStatusProvider(t, "rate_limit: {per_provider: {api: {rate: 0}}}\nproviders: {api: {COMMON}}"))
		got := c.Client.Get(c.URL(0) + "/api/200")
		if got.Status != http.StatusTooManyRequests || got.Header.Get("Retry-After") != "60" || got.Header.Get("X-Should-Retry") != "false" {
			t.Errorf("got %d %v %s", got.Status, got.Header, got.Body)
		}
	})
	e2e.RunVirtual(t, "three nodes", func(t *testing.T) {
		b := start(t, 3, withStatusProvider(t, "providers: {api: {COMMON}}"))
		b.Change("PUT", "/api/v1/limits/per_provider/api?wait=30s", `{"rate":0}`)
		for range 5 {
			got := b.Get(b.URL(0) + "/api/200")
			wait, err := strconv.Atoi(got.Header.Get("Retry-After"))
			if got.Status != http.StatusTooManyRequests || err != nil || wait > 60 {
				t.Errorf("got %d %v %s", got.Status, got.Header, got.Body)
			}
			time.Sleep(time.Second) // virtual
		}
	})
}
