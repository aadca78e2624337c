package cluster

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// Failures that are spread over the nodes open the breaker everywhere, as many as
// one node alone would need.
func TestSpreadFailuresOpenTheBreaker(t *testing.T) { e2e.Virtual(t, testSpreadFailuresOpenTheBreaker) }

func testSpreadFailuresOpenTheBreaker(t *testing.T) {
	b := start(t, 5, clustertest.Breakers("1h"))
	b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1})
	for i := range b.Nodes {
		if got := b.BreakerState(i, "zerion"); got != clustertest.Closed {
			t.Errorf("after %d failures node %d says %s", i, i, got)
		}
		if a := b.Get(b.URL(i) + "/zerion/test"); a.Status != 500 {
			t.Errorf("node %d: %d, want the provider's own 500", i, a.Status)
		}
	}
	b.Everywhere("zerion", "open")
	for i := range b.Nodes {
		if a := b.Get(b.URL(i) + "/zerion/test"); a.Status != 503 || a.Header.Get("Retry-After") == "" {
			t.Errorf("open: node %d answers %d %v", i, a.Status, a.Header)
		}
		if got := b.BreakerState(i, "coingecko"); got != clustertest.Closed {
			t.Errorf("the other provider is %s", got)
		}
	}
	if got := b.Provider.Stats(fakeprovider.Zerion).Arrivals; got != 5 {
		t.Errorf("%d requests arrived, want the 5 that opened the breaker", got)
	}
}

// A single sick node among three busy ones opens itself and nobody else.
func TestSickNode(t *testing.T) { e2e.Virtual(t, testSickNode) }

func testSickNode(t *testing.T) {
	var sick atomic.Bool // the way from node 0 to its providers is broken
	b := start(t, 3, clustertest.Breakers("1h"), func(o *cluster.Options) {
		o.Node = func(i int, o *node.Options) {
			o.DrainDelay = 0
			dial := o.Dial
			o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if i == 0 && sick.Load() {
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx, network, addr)
			}
		}
	})
	requests := b.StartTraffic(100, b.URLs("/zerion/test")[1:]...)
	b.Eventually("the others are busy", func() bool { return requests.Completed() > 20 })
	sick.Store(true)
	for i := range 5 {
		if a := b.Get(b.URL(0) + "/zerion/test"); a.Status != 502 {
			t.Errorf("failure %d: %d", i, a.Status)
		}
	}
	if got := b.BreakerState(0, "zerion"); got != "open" {
		t.Errorf("the sick node's own breaker is %s", got)
	}
	seen := requests.Completed()
	b.Eventually("more traffic", func() bool { return requests.Completed() > seen+50 })
	if got := b.Controller.Status().Providers["zerion"]; got.State != clustertest.Closed || got.Failures < 5 {
		t.Errorf("the cluster's breaker is %s after %d failures, want closed after 5", got.State, got.Failures)
	}
	for i := 1; i < 3; i++ {
		if got := b.BreakerState(i, "zerion"); got != clustertest.Closed {
			t.Errorf("node %d: %s", i, got)
		}
	}
	if a := b.Get(b.URL(0) + "/zerion/test"); a.Status != 503 {
		t.Errorf("the sick node answers %d, want 503", a.Status)
	}
	requests.End(t, 70)
}

// Ten nodes that hammer a provider in its half-open state never have more probes
// under way than the configuration says, and close the breaker in the end.
func TestProbesOfTheCluster(t *testing.T) { e2e.Virtual(t, testProbesOfTheCluster) }

func testProbesOfTheCluster(t *testing.T) {
	b := start(t, 10, clustertest.Breakers("1s"))
	for round := range 3 {
		b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1})
		for i := range 5 {
			b.Get(b.URL(i) + "/zerion/test")
		}
		b.Everywhere("zerion", "open")
		b.Provider.Reset()
		// First probes that fail, then slow ones that are out together.
		if round > 0 {
			b.Fault(fakeprovider.Fault{Provider: "zerion", Latency: "150ms"})
		} else {
			b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1, Latency: "150ms"})
		}
		stop := make(chan struct{})
		var hammer sync.WaitGroup
		var mu sync.Mutex
		for i := range b.Nodes {
			for range 2 {
				hammer.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
						}
						if a := b.Get(b.URL(i) + "/zerion/test"); a.Status != 200 && a.Status != 500 && a.Status != 503 {
							mu.Lock()
							t.Errorf("%d %s", a.Status, a.Body)
							mu.Unlock()
						}
						<-time.After(5 * time.Millisecond)
					}
				})
			}
		}
		// While any node is not closed, what arrives are probes. The first one that
		// closes lets everything through, so the count is taken before.
		most := int64(0)
		probed := rig.Poll(t.Context(), e2e.Patience, 5*time.Millisecond, func() bool {
			s := b.Provider.Stats(fakeprovider.Zerion)
			for i := range b.Nodes {
				if s.MaxInFlight > most && b.BreakerState(i, "zerion") == clustertest.Closed {
					return true
				}
			}
			most = max(most, s.MaxInFlight)
			return round == 0 && s.Arrivals >= 6
		})
		if !probed {
			t.Error("waited in vain for probes")
		}
		if most > 3 {
			t.Errorf("%d probes were under way at once, want 3 at most", most)
		}
		t.Logf("round %d: at most %d probes at once", round, most)
		b.Provider.ClearFaults()
		b.Everywhere("zerion", clustertest.Closed)
		close(stop)
		hammer.Wait()
	}
}

// Operators' orders hold everywhere, and survive the controller.
func TestOrders(t *testing.T) { e2e.Virtual(t, testOrders) }

func testOrders(t *testing.T) {
	b := start(t, 2, clustertest.Breakers("1h"))
	order := func(do, body string) clustertest.BreakerView {
		t.Helper()
		var v clustertest.BreakerView
		clustertest.Decode(t, b.API("POST", "/api/v1/breakers/zerion/"+do, body, "X-Change-Author", "kim").Body, &v)
		return v
	}
	if v := order("auto", ""); v.State != clustertest.Closed || v.Forced != nil {
		t.Errorf("auto without a hold: %+v", v)
	}
	v := order("trip", `{"reason":"maintenance","ttl":"10m"}`)
	if v.State != "open" || v.Forced == nil || v.Forced.Author != "kim" || v.Forced.Reason != "maintenance" || v.Forced.Until == nil {
		t.Errorf("trip: %+v", v)
	}
	order("trip", `{"reason":"maintenance","ttl":"10m"}`)
	b.Everywhere("zerion", "open")

	for range 2 { // a stop, and a start from the disk alone
		rig.Must(t, b.StopController(context.Background()))
		if a := b.Get(b.URL(0) + "/zerion/test"); a.Status != 503 {
			t.Errorf("held, without a controller: %d", a.Status)
		}
		rig.Must(t, b.StartController())
		b.Converged(2)
		if v := b.Breaker("zerion"); v.State != "open" || v.Forced == nil || v.Forced.Reason != "maintenance" || v.Forced.Until == nil {
			t.Errorf("after a restart: %+v", v)
		}
		b.Everywhere("zerion", "open")
	}

	if v := order("auto", ""); v.State != "half_open" || v.Forced != nil {
		t.Errorf("auto: %+v", v)
	}
	b.Everywhere("zerion", "half_open")
	if v := order("reset", `{"reason":"all well"}`); v.State != clustertest.Closed || v.Forced != nil {
		t.Errorf("reset: %+v", v)
	}
	b.Everywhere("zerion", clustertest.Closed)
	if a := b.Get(b.URL(1) + "/zerion/test"); a.Status != 200 {
		t.Errorf("after the reset: %d", a.Status)
	}

	// A hold that runs out becomes half-open by itself.
	order("trip", `{"reason":"a moment","ttl":"1s"}`)
	b.Everywhere("zerion", "half_open")
	b.Eventually("probes close it", func() bool {
		for i := range b.Nodes {
			b.Get(b.URL(i) + "/zerion/test")
		}
		return b.Breaker("zerion").State == clustertest.Closed
	})

	if a, err := b.Try("POST", b.ControlURL()+"/api/v1/breakers/nobody/trip", "{}", "Authorization", "Bearer "+clustertest.Token); err != nil || a.Status != 404 {
		t.Errorf("an unknown provider: %d %v", a.Status, err)
	}
	if got := b.Metric(b.ControlURL(), fmt.Sprintf(`api_proxy_control_breaker_transitions_total{provider=%q,to=%q}`, "zerion", "open")); got == 0 {
		t.Error("transitions are not counted")
	}
}
