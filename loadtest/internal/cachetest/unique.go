package cachetest

import (
	"fmt"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// Nodes stop looking up traffic that is requested once. Other traffic of the provider is
// shared meanwhile, and a second pass through another node finds the first one's responses.
func testSharedAfterUniqueTraffic(t *testing.T, r *e2e.Redis) {
	b := clustertest.StartSharing(t, 2, "proxy: {cache_ttl: 10m}", r)
	const keys = 1200
	pass := func(node int, name string, from, to int) (requests int64) {
		before := questions(b)
		e2e.Together(8, func(worker int) {
			for i := from + worker; i < to; i += 8 {
				url := fmt.Sprintf("%s/coingecko/test?%s=%d", b.URL(node), name, i)
				b.Eventually("the request is served", func() bool { return b.Get(url).Status == 200 })
			}
		})
		return questions(b) - before
	}
	if n := pass(0, "scan", 0, keys); n != keys {
		t.Errorf("%d requests for %d keys", n, keys)
	}
	if n := b.Metric(b.URL(0), `api_proxy_shared_cache_requests_total{result="miss"}`); n == 0 || n > keys/2 {
		t.Errorf("%v lookups for %d unique keys", n, keys)
	}
	const written = `api_proxy_shared_cache_answers_total{result="written"}`
	if n := b.Metric(b.URL(0), written); n > keys/2 {
		t.Errorf("%v writes for %d unique keys", n, keys)
	}
	if n := pass(1, "hot", 0, 100) + pass(0, "hot", 0, 100); n > 102 {
		t.Errorf("%d requests for 100 keys of another class", n)
	}
	n := pass(1, "scan", 0, 100) // the first hit has the other node write the rest
	b.Eventually("all is written", func() bool { return b.Metric(b.URL(0), written) >= keys })
	n += pass(1, "scan", 100, keys)
	if n > keys*2/100 {
		t.Errorf("the second pass made %d requests", n)
	}
}
