package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// versionedProvider responds with the number of PUTs that it had seen when the request arrived.
type versionedProvider struct {
	puts, gets atomic.Int64
	fails      atomic.Bool
}

func (p *versionedProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut {
		p.puts.Add(1)
		return
	}
	p.gets.Add(1)
	version := p.puts.Load()
	if r.URL.Path == "/slow" && version == 0 {
		time.Sleep(6 * time.Second) // virtual
	}
	w.Header().Set("Cache-Control", "max-age=600, stale-while-revalidate=600")
	if p.fails.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprint(w, version)
}

func startVersioned(t *testing.T, nodes int, more string) (*bench, *versionedProvider) {
	p := new(versionedProvider)
	b := start(t, nodes, fmt.Sprintf("rate_limit: {}\nproxy: {cache_ttl: 1m, shared_cache_wait: 1s}\nproviders: {api: {upstream: %q}, %s}", e2e.NewServer(t, p).URL, more))
	for i := range nodes {
		b.SharesAt(i)
	}
	return b, p
}

func (b *bench) restartController() {
	b.MustStopController()
	rig.Must(b.T, b.StartController())
	b.Converged(len(b.Nodes))
	time.Sleep(3 * time.Second) // virtual
}

func TestNodeServesNothingThatWasOverwrittenDuringItsGap(t *testing.T) {
	for _, gap := range []time.Duration{50 * time.Millisecond, 3 * time.Second, time.Minute} {
		for fault, begin := range map[string]func(*bench){"cut": func(b *bench) { b.Link(1).Cut() }, "held": func(b *bench) { b.Link(1).Hold() }} {
			e2e.RunVirtual(t, fmt.Sprint(fault, " for ", gap), func(t *testing.T) {
				b, p := startVersioned(t, 3, "")
				b.Copies("/api/changed")
				b.Copies("/api/kept")
				e2e.Together(2, func(i int) {
					if i == 0 { // The response from before the write arrives after a short gap.
						_, _ = b.Try(http.MethodGet, b.URL(1)+"/api/slow", "")
						return
					}
					time.Sleep(100 * time.Millisecond) // virtual
					begin(b)
					time.AfterFunc(gap, b.Link(1).Heal)
					b.Send(http.MethodPut, b.URL(0)+"/api/changed", "")
					b.Send(http.MethodPut, b.URL(0)+"/api/slow", "")
				})
				time.Sleep(gap + 8*time.Second) // virtual
				for _, path := range []string{"/api/changed", "/api/slow"} {
					if a := b.Get(b.URL(1) + path); a.Body != "2" {
						t.Errorf("%s has version %s (%s), want 2", path, a.Body, a.Header.Get("Cache-Status"))
					}
					b.Have(1, true, path)
				}
				paid := p.gets.Load()
				if a := b.Get(b.URL(1) + "/api/kept"); a.Body != "0" || p.gets.Load() != paid {
					t.Errorf("what the shared cache still has was paid again: %s", a.Header.Get("Cache-Status"))
				}
			})
		}
	}
}

func TestCopiesStillCoverAnOutageAfterAGap(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, p := startVersioned(t, 3, "")
		b.Copies("/api/x")
		time.Sleep(5 * time.Minute) // virtual
		b.restartController()
		p.fails.Store(true)
		for _, url := range b.URLs("/api/x") {
			if a := b.Get(url); a.Status != http.StatusOK || a.Header.Get("X-Degraded") != "cache" {
				t.Errorf("%d %v", a.Status, a.Header)
			}
		}
	})
}

func TestRestartOfTheControllerCostsOneRefill(t *testing.T) {
	const urls = 100
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			b, p := startVersioned(t, nodes, "")
			cost := func() int64 {
				before := p.gets.Load()
				for range 3 {
					for i := range urls {
						b.words(fmt.Sprint("/api/", i))
					}
				}
				return p.gets.Load() - before
			}
			first, warm := cost(), cost()
			b.restartController()
			again := cost()
			t.Logf("%d URLs cost %d requests at first, %d while cached, and %d after the restart", urls, first, warm, again)
			if warm != 0 || again != urls {
				t.Errorf("they cost %d while cached and %d after the restart, want 0 and %d", warm, again, urls)
			}
		})
	}
}

func TestResultsAboutFinalizedBlocksOutlastAGap(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, _ := startVersioned(t, 3, fmt.Sprintf("eth: {upstream: %q, protocol: jsonrpc, jsonrpc: {chain: evm, latest_ttl: 100ms}}", e2e.NewServer(t, new(developmentChain)).URL))
		isHit := func(block string) bool {
			a := b.Send("POST", b.URL(0)+"/eth/", `{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["0xa","`+block+`"]}`)
			return strings.Contains(a.Header.Get("Cache-Status"), "; hit")
		}
		for range 500 { // A node follows the chain only while requests arrive often enough to pay for its polls.
			isHit("latest")
			time.Sleep(10 * time.Millisecond) // virtual
		}
		const finalized, recent = "0x5", "0x3c0"
		isHit(finalized)
		isHit(recent)
		if !isHit(finalized) || !isHit(recent) {
			t.Fatal("the results are not cached")
		}
		b.restartController()
		if final, other := isHit(finalized), isHit(recent); !final || other {
			t.Errorf("a finalized block is a hit: %v; a recent one: %v", final, other)
		}
	})
}

func TestItemsAreFetchedOnceAfterAGap(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		var paid atomic.Int64
		began := time.Now()
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			paid.Add(1)
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Cache-Control", "public, s-maxage=600")
			w.Header().Set("Age", fmt.Sprint(10+int(time.Since(began).Seconds()))) // A CDN serves the same copy.
			fmt.Fprint(w, `{"a":{"usd":1},"b":{"usd":2}}`)
		}))
		b := start(t, 3, clustertest.Unlimited+fmt.Sprintf("providers: {api: {upstream: %q, cache_items: [{path: /price, param: ids, max_ids: 10, max_url_length: 500}]}}", upstream.URL))
		for round := range int64(2) {
			for _, ids := range []string{"a,b", "a", "b", "b,a"} {
				b.words("/api/price?ids=" + ids)
			}
			if paid.Load() != round+1 {
				t.Fatalf("%d requests were paid after %d restarts", paid.Load(), round)
			}
			b.restartController()
		}
	})
}
