package cluster

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const renewedConfig = `
proxy: {cache_ttl: 1m}
providers:
  api:
    upstream: %q
    cache_key: {normalize: true}
    cache_items: [{path: /price, param: ids, max_ids: 10, max_url_length: 200}]
`

// Two nodes renew one response at once. All nodes keep the newer data, whichever arrives last.
func TestOverlappingRenewals(t *testing.T) {
	const ms = time.Millisecond
	standaloneAndOnThree(t, "no-cache", func(t *testing.T, launch func(string) *e2e.Cluster) {
		var version atomic.Int64
		latencies := make(chan time.Duration, 1)
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			read := version.Add(1)
			if len(latencies) > 0 {
				time.Sleep(<-latencies) // virtual
			}
			w.Header().Set("Content-Type", "application/json")
			w.Header()["Date"] = nil
			fmt.Fprintf(w, `{"a":{"v":%d}}`, read)
		}))
		c := launch(fmt.Sprintf(renewedConfig, upstream.URL))
		time.Sleep(2 * time.Second) // virtual
		for _, target := range []string{"/api/whole", "/api/price?ids=a"} {
			urls := c.URLs(target)
			for _, url := range urls {
				c.Client.Get(url)
			}
			for _, takes := range [][2]time.Duration{{200 * ms, 200 * ms}, {400 * ms, 100 * ms}} {
				want := fmt.Sprintf(`{"a":{"v":%d}}`, version.Load()+2)
				e2e.Together(2, func(i int) {
					time.Sleep(time.Duration(1+i) * 100 * ms) // virtual
					latencies <- takes[i]
					c.Client.Try(http.MethodGet, urls[i%len(urls)], "", "Cache-Control", "no-cache")
				})
				for _, url := range urls {
					if got := c.Client.Get(url).Body; got != want {
						t.Errorf("%s after responses in %v: %s, want %s", url, takes, got, want)
					}
				}
			}
		}
	})
}

// A node renews responses while it bypasses the shared cache. Afterwards all nodes agree on newer data.
func TestRenewalWhileSharedCacheStalls(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		var version atomic.Int64
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header()["Date"] = nil
			fmt.Fprintf(w, `{"a":{"v":%d}}`, version.Add(1))
		}))
		c := e2e.Start(t, 3, fmt.Sprintf(renewedConfig, upstream.URL), e2e.Controlled)
		time.Sleep(2 * time.Second) // virtual
		for _, row := range []struct {
			target      string
			firstHolder int
		}{{"/api/whole", 0}, {"/api/elsewhere", 1}, {"/api/price?ids=a", 0}} {
			urls := c.URLs(row.target)
			var old string
			for _, url := range urls[row.firstHolder:] {
				old = c.Client.Get(url).Body
			}
			time.Sleep(time.Second) // virtual
			c.Link(0).Hold()
			for range 8 {
				c.Client.Get(fmt.Sprint(c.URL(0), "/api/miss/", version.Load()))
			}
			c.Client.Try(http.MethodGet, urls[0], "", "Cache-Control", "no-cache")
			time.Sleep(200 * time.Millisecond) // virtual
			c.Link(0).Heal()
			time.Sleep(2 * time.Second) // virtual
			renewed := c.Client.Get(urls[1]).Body
			for _, url := range urls {
				if got := c.Client.Get(url).Body; got == old || got != renewed {
					t.Errorf("%s: %s; the old copy is %s, and node 1 serves %s", url, got, old, renewed)
				}
			}
		}
	})
}
