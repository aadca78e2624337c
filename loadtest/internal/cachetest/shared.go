// Package cachetest has the tests of the shared cache that run with both stores: with NATS in virtual
// time, and with Redis under the real clock.
package cachetest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// Cases use NATS if their Redis is nil.
var Cases = map[string]func(*testing.T, *e2e.Redis){
	"SharedQuestion":           testSharedQuestion,
	"SharedWithNewNode":        testSharedWithNewNode,
	"SharedLifetimes":          testSharedLifetimes,
	"PurgeOfTheSharedCache":    testPurgeOfTheSharedCache,
	"NewerDataReachesAllNodes": testNewerDataReachesAllNodes,
	"SharedAfterUniqueTraffic": testSharedAfterUniqueTraffic,
}

func questions(b *clustertest.Bench) int64 { return b.Provider.Stats(fakeprovider.CoinGecko).Arrivals }

// 500 requests for one thing at once, at ten nodes, are one question to the provider. A claim
// holds for a second, and so long the nodes wait for the shared cache here. Only a machine
// that stands still for longer may ask again.
func testSharedQuestion(t *testing.T, r *e2e.Redis) {
	b := clustertest.StartSharing(t, 10, "proxy: {cache_ttl: 60s}", r)
	b.Fault(fakeprovider.Fault{Latency: "200ms"})
	var failed atomic.Int64
	before, begin := questions(b), time.Now()
	e2e.Together(500, func(i int) {
		a, err := b.Try("GET", b.URL(i%10)+"/coingecko/test?once", "")
		if (err != nil || a.Status != 200) && failed.Add(1) == 1 {
			t.Error(a.Status, a.Body, err)
		}
	})
	for i, a := range b.Provider.Arrivals(fakeprovider.CoinGecko)[before:] {
		after := time.Unix(0, a.NS).Sub(begin)
		t.Logf("question %d after %v", i+1, after)
		if i > 0 && after < time.Second {
			tellShared(b)
			t.Fatal("the provider was asked again while the claim held")
		}
	}
}

// tellShared logs what the nodes count of the shared cache.
func tellShared(b *clustertest.Bench) {
	for i := range b.Nodes {
		for line := range strings.Lines(b.Get(b.URL(i) + "/metrics").Body) {
			if strings.HasPrefix(line, "api_proxy_shared") && !strings.HasSuffix(line, " 0\n") {
				b.T.Log(i, strings.TrimSpace(line))
			}
		}
	}
}

// A node that starts finds what the others have.
func testSharedWithNewNode(t *testing.T, r *e2e.Redis) {
	b := clustertest.StartSharing(t, 2, "proxy: {cache_ttl: 10m}", r)
	const keys = 1000
	path := func(i int) string { return fmt.Sprintf("/coingecko/test?key=%d", i) }
	e2e.Together(20, func(worker int) {
		for i := worker; i < keys; i += 20 {
			b.Get(b.URL(i%2) + path(i))
		}
	})
	rig.Must(t, b.AddNode())
	b.Converged(3)
	b.SharesAt(2)
	before := questions(b)
	e2e.Together(20, func(worker int) {
		for i := worker; i < keys; i += 20 {
			b.Get(b.URL(2) + path(i))
		}
	})
	asked := questions(b) - before
	t.Logf("%d of %d keys were asked for again", asked, keys)
	if asked > keys*2/100 {
		t.Errorf("%d of %d keys were asked for again", asked, keys)
		tellShared(b)
	}
}

// Each key is asked for once in its lifetime, however many nodes there are: compared with
// what one cache for all requests would have asked.
func testSharedLifetimes(t *testing.T, r *e2e.Redis) {
	e2e.Slow(t)
	lifetime, duration, sizes := 2*time.Second, 8*time.Second, []int{3}
	if os.Getenv("APIPROXY_LONG") != "" {
		lifetime, duration, sizes = 10*time.Second, 60*time.Second, []int{3, 10}
	}
	for _, nodes := range sizes {
		b := clustertest.StartSharing(t, nodes, fmt.Sprintf("proxy: {cache_ttl: %v}", lifetime), r)
		const keys = 1000
		var mu sync.Mutex
		at := make([][]time.Duration, keys) // when each was asked for
		begin := time.Now()
		e2e.Together(8, func(worker int) {
			random := rand.New(rand.NewPCG(1, uint64(worker))) //nolint:gosec // The traffic must repeat.
			zipf := rand.NewZipf(random, 1.1, 1, keys-1)
			for time.Since(begin) < duration {
				key := zipf.Uint64()
				now := time.Since(begin)
				a := b.Get(b.URL(random.IntN(nodes)) + fmt.Sprint("/coingecko/test?key=", key))
				if a.Status == 429 {
					continue // of a limit whose share took too long to come, on a busy machine
				}
				if a.Status != 200 {
					t.Errorf("%d %s", a.Status, a.Body)
					return
				}
				mu.Lock()
				at[key] = append(at[key], now)
				mu.Unlock()
				time.Sleep(2 * time.Millisecond)
			}
		})
		needed, requests := 0, 0
		for _, times := range at {
			slices.Sort(times)
			end := time.Duration(-1)
			for _, now := range times {
				requests++
				if now > end {
					needed++
					end = now + lifetime
				}
			}
		}
		asked := questions(b)
		t.Logf("%d nodes, %d requests: %d questions, one cache would need %d: %.3f", nodes, requests, asked, needed, float64(asked)/float64(needed))
		if float64(asked) > 1.02*float64(needed)+1 {
			t.Errorf("%d nodes asked %d times, one cache %d times", nodes, asked, needed)
		}
	}
}

// A purge counts in the shared cache, also for what a node puts there that has not heard
// of it.
func testPurgeOfTheSharedCache(t *testing.T, r *e2e.Redis) {
	b := clustertest.StartSharing(t, 3, "proxy: {cache_ttl: 10m}", r, func(o *cluster.Options) { o.Relays = true })
	asks := func(node int, path string, want int64) {
		t.Helper()
		before := questions(b)
		b.Get(b.URL(node) + path)
		if n := questions(b) - before; n != want {
			t.Errorf("node %d asked %d times for %s, want %d", node, n, path, want)
		}
	}
	asks(0, "/coingecko/test?a", 1)
	asks(1, "/coingecko/test?a", 0)
	b.Purge(`{"prefix":"/coingecko/test"}`, "?wait=30s")
	asks(2, "/coingecko/test?a", 1)
	asks(0, "/coingecko/test?a", 0)
	if r == nil {
		return // who does not hear of purges does not reach the cache either
	}
	b.Relays[1].Hold()
	if o := b.Purge(`{"prefix":"/coingecko/test"}`, "?wait=1s"); len(o.Pending) != 1 {
		t.Fatalf("%+v", o)
	}
	asks(1, "/coingecko/test?b", 1)
	asks(0, "/coingecko/test?b", 1)
	b.Relays[1].Heal()
	b.Eventually("it has purged", func() bool {
		return strings.Contains(b.Get(b.URL(1)+"/coingecko/test?b").Header.Get("Cache-Status"), "hit") && b.Metric(b.URL(1), "api_proxy_nats_connected") == 1
	})
	asks(2, "/coingecko/test?b", 0)
}
