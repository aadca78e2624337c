package features

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

// From a round trip of half a second, a loan expires before it reaches the node.
func TestOverloadedBucketIsUsedBehindASlowController(t *testing.T) {
	const requests, gap = 180, time.Second / 12
	e2e.RunVirtual(t, "12 requests a second at a limit of 10", func(t *testing.T) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		document := fmt.Sprintf(`
plans: {p: {windows: {w: {limit: 10, per: 1s, shape: bucket}}}}
providers: {api: {upstream: %q, plan: p, max_wait: 5s, auth: {type: none}}}`, upstream.URL)
		c := e2e.Launch(t, 3, document, e2e.Controlled, func(o *cluster.Options) {
			o.RealProviders = true // The document names the mock already.
			o.Lookup = func(string) (string, bool) { return "", false }
		})
		c.Converged(3)
		time.Sleep(3 * time.Second) // virtual
		for i := range 3 {
			c.Link(i).Delay(300 * time.Millisecond)
			defer c.Link(i).Delay(e2e.LinkDelay)
		}
		var served atomic.Int32
		e2e.Together(requests, func(i int) {
			time.Sleep(time.Duration(i) * gap) // virtual
			if response, _ := c.Client.Try("GET", fmt.Sprint(c.URL(i%3), "/api/", i), ""); response.Status == http.StatusOK {
				served.Add(1)
			}
		})
		if served.Load() < 150 {
			t.Errorf("%d requests were served in 15 s; without a controller it is at least 150", served.Load())
		}
	})
}
