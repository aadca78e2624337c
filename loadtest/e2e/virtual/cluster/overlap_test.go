package cluster

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// Two nodes renew one response at once. All nodes keep the newer data, whichever arrives last.
func TestOverlappingRenewals(t *testing.T) {
	const ms = time.Millisecond
	const config = `
proxy: {cache_ttl: 1m}
providers:
  api:
    upstream: %q
    cache_key: {normalize: true}
    cache_items: [{path: /price, param: ids, max_ids: 10, max_url_length: 200}]
`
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
		c := launch(fmt.Sprintf(config, upstream.URL))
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
