package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestNoCacheGetsItsOwnResponse(t *testing.T) {
	// The provider's servers may have different clocks.
	for name, skews := range map[string][]time.Duration{"exact clocks": {0}, "a clock that is behind": {-5 * time.Second}, "two clocks": {0, -3 * time.Second}} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			var version atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				n := version.Add(1)
				w.Header().Set("Date", time.Now().Add(skews[int(n)%len(skews)]).UTC().Format(http.TimeFormat))
				fmt.Fprint(w, n)
			}))
			c := launch(fmt.Sprintf("proxy: {cache_ttl: 1m}\nproviders: {api: {upstream: %q, cache_mode: default}}", upstream.URL))
			for range 10 {
				time.Sleep(170 * time.Millisecond) // virtual
				paid, _ := c.Client.Try(http.MethodGet, c.URL(0)+"/api/data", "", "Cache-Control", "no-cache")
				stored := c.Client.Get(c.URL(0) + "/api/data")
				if want := fmt.Sprint(version.Load()); paid.Body != want || stored.Body != want {
					t.Fatalf("got %s and then %s, want %s", paid.Body, stored.Body, want)
				}
			}
		})
	}
}

func TestPageOfPricesAtASlowProvider(t *testing.T) {
	const ms = time.Millisecond
	for name, row := range map[string]struct {
		first, later time.Duration // The provider takes so long for the page's requests.
		credits      int64
		servedWithin time.Duration
		late         int64 // Only a request whose own attempt is slower may take longer.
	}{
		"as fast as usual":       {150 * ms, 150 * ms, 1, 160 * ms, 0},
		"slower":                 {400 * ms, 400 * ms, 2, 410 * ms, 0},
		"much slower":            {1500 * ms, 1500 * ms, 3, 1510 * ms, 0},
		"only the first is slow": {10 * time.Second, 150 * ms, 2, 470 * ms, 1},
	} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			var requests atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep([]time.Duration{150 * ms, row.first, row.later}[min(requests.Add(1)-1, 2)]) // virtual
				var prices []string
				for id := range strings.SplitSeq(r.URL.Query().Get("ids"), ",") {
					prices = append(prices, fmt.Sprintf(`%q:{"usd":1}`, id))
				}
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprint(w, "{", strings.Join(prices, ","), "}")
			}))
			c := launch(fmt.Sprintf("proxy: {cache_ttl: 1m}\nproviders: {api: {preset: coingecko-demo, upstream: %q}}", upstream.URL))
			url := c.URL(0) + "/api/api/v3/simple/price?vs_currencies=usd&ids="
			var ids []string
			for i := range 20 {
				ids = append(ids, fmt.Sprint("coin-", i))
			}
			c.Client.Get(url + strings.Join(ids, ","))
			time.Sleep(65 * time.Second) // virtual
			began := time.Now()
			var late atomic.Int64
			e2e.Together(len(ids), func(i int) {
				if got := c.Client.Get(url + ids[i]); got.Body != fmt.Sprintf(`{%q:{"usd":1}}`, ids[i]) {
					t.Errorf("%s got %d %s", ids[i], got.Status, got.Body)
				}
				if time.Since(began) > row.servedWithin {
					late.Add(1)
				}
			})
			if credits := requests.Load() - 1; credits != row.credits || late.Load() > row.late {
				t.Errorf("the page cost %d credits, want %d; %d requests were late", credits, row.credits, late.Load())
			}
		})
	}
}
