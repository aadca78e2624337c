package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

// brokenZerion responds with a status to the paths that contain a word.
type brokenZerion struct {
	mu       sync.Mutex
	word     string
	status   int
	arrivals []time.Time
}

func (z *brokenZerion) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.arrivals = append(z.arrivals, time.Now())
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("RateLimit-Org-Second-Remaining", "9")
	if strings.Contains(r.URL.Path, z.word) {
		w.WriteHeader(z.status)
	}
}

// set returns the arrivals since its last call.
func (z *brokenZerion) set(word string, status int) []time.Time {
	z.mu.Lock()
	defer z.mu.Unlock()
	arrivals := z.arrivals
	z.word, z.status, z.arrivals = word, status, nil
	return arrivals
}

func startZerion(t *testing.T, nodes int, preset string) (*bench, *brokenZerion) {
	z := &brokenZerion{word: "nothing"}
	provider := e2e.NewServer(t, z)
	return start(t, nodes, fmt.Sprintf("providers: {api: {preset: %s, upstream: %q}}", preset, provider.URL)), z
}

func (b *bench) wallet(node, n int, route string) int {
	return b.Get(fmt.Sprintf("%s/api/v1/wallets/0x%x/%s/", b.URL(node%len(b.Nodes)), n, route)).Status
}

// newRoute has not failed before, so its failure counts against the upstream.
func newRoute() string { return fmt.Sprint("route", routeCount.Add(1)) }

var routeCount atomic.Int64

// failRoutes gives each of three nodes two new routes, so that only their sum shows an outage.
func (b *bench) failRoutes() {
	for n := range 6 {
		b.wallet(n, 900+n, newRoute())
	}
}

func TestBrokenRouteIsNoOutageOfTheCluster(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes), func(t *testing.T) {
			b, z := startZerion(t, nodes, "zerion")
			z.set("positions", 502)
			for n := range 30 {
				if got := b.wallet(n, n, "positions"); got != 502 && (n < 5 || got != 503) {
					t.Fatalf("request %d: status %d", n, got)
				}
				time.Sleep(300 * time.Millisecond) // virtual
			}
			if got := b.Controller.Status().Providers["api"]; got.State != clustertest.Closed || got.Failures != 1 {
				t.Errorf("the breaker is %s after %d failures", got.State, got.Failures)
			}
			z.set("", 502)
			b.failRoutes()
			b.Everywhere("api", "open")
		})
	}
}

func TestClusterProbesSoonAndThenLessOften(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, z := startZerion(t, 3, "zerion")
		for outage := range 2 {
			z.set("", 502)
			b.failRoutes()
			b.Everywhere("api", "open")
			before := z.set("", 502)
			for n := range 650 {
				b.wallet(0, n, newRoute())
				time.Sleep(100 * time.Millisecond) // virtual
			}
			last := before[len(before)-1]
			var waits []time.Duration
			for _, at := range z.set("nothing", 0) {
				waits = append(waits, at.Sub(last).Round(2*time.Second)/time.Second)
				last = at
			}
			if want := []time.Duration{2, 4, 8, 16, 30}; !slices.Equal(waits, want) {
				t.Errorf("outage %d: waits of %d s, want %d", outage, waits, want)
			}
			time.Sleep(30 * time.Second) // virtual
			for n := range 6 {
				b.wallet(n, n, "positions")
				time.Sleep(time.Second) // virtual
			}
			b.Everywhere("api", clustertest.Closed)
		}
	})
}

func TestClusterRecoversBesideABrokenRoute(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, z := startZerion(t, 3, "zerion, max_wait: 5s")
		z.set("", 502)
		b.failRoutes()
		b.Everywhere("api", "open")
		z.set("positions", 502)
		for n := range 450 {
			b.wallet(n, n, "positions")
			if n%20 == 10 {
				b.wallet(n, n, "portfolio")
			}
			time.Sleep(100 * time.Millisecond) // virtual
		}
		if got := b.Controller.Status().Providers["api"].State; got != clustertest.Closed {
			t.Errorf("the breaker is %s", got)
		}
	})
}

func TestStatusNamesZerionsQuarter(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, z := startZerion(t, 1, "zerion-developer")
		z.set("pnl", 429)
		if got := b.wallet(0, 0, "pnl"); got != 429 {
			t.Errorf("status %d", got)
		}
		for n := range 10 {
			b.wallet(0, n, "portfolio")
			time.Sleep(6 * time.Second) // virtual
		}
		problems := b.Controller.Status().Problems
		if !slices.ContainsFunc(problems, func(p status.Problem) bool { return strings.Contains(p.Remedy, "a quarter of the plan") }) {
			t.Errorf("problems: %+v", problems)
		}
	})
}
