package proxy

import (
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/shared/config"
)

// Background refreshes that the provider's limit refuses, of many clients at once,
// leave nothing behind: the next request for the target asks the provider.
func TestRefusedRefreshesLeaveNoFlight(t *testing.T) {
	c := newCachedBench(t, func(doc *config.Document) {
		doc.RateLimit.PerProvider = map[string]*config.Limit{"api": {Rate: mustRate(t, "1/h"), Burst: 1}}
	})
	c.answer(reply("200 OK", "old", "Cache-Control: max-age=10, stale-while-revalidate=600"))
	c.want("/api/x", 200, "old", miss, 1)
	c.skip(11 * time.Second)
	const clients, rounds = 8, 5_000
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			ctx := requestCtx(t, request("GET /api/x"))
			for range rounds {
				fast.Serve(ctx, c.proxy)
				if body := string(ctx.Response.Body()); body != "old" {
					t.Errorf("%d %s", ctx.Response.StatusCode(), body)
				}
				ctx.Response.Reset()
			}
		})
	}
	all.Wait()
	c.proxyIdle()
	if n := c.proxy.flights.Flights(); n != 0 {
		t.Fatalf("%d flights are left without anybody who leads them", n)
	}
	c.skip(time.Hour)
	c.answer(reply("200 OK", "new"))
	c.want(request("GET /api/x", "Cache-Control: no-cache"), 200, "new", "api-proxy; fwd=", 2)
}
