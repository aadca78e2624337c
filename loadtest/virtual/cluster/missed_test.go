package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// A node that may have missed purges, because there were too many or because the
// controller has lost them, clears its cache; the others are left alone if they
// can be.
func TestMissedPurges(t *testing.T) { e2e.Virtual(t, testMissedPurges) }

func testMissedPurges(t *testing.T) {
	b := start(t, 2, clustertest.Unlimited, clustertest.Cached)
	b.Copies("/zerion/test")
	b.Link(1).Cut()
	for i := range 70 {
		b.API("POST", "/api/v1/cache/purge?wait=0s", fmt.Sprintf(`{"exact":"/zerion/%d"}`, i))
	}
	b.Link(1).Heal()
	b.Converged(2)
	if p := b.Purge(`{"exact":"/coingecko/x"}`, "?wait=60s"); p.Acknowledged != 2 {
		t.Errorf("%+v", p)
	}
	b.Have(0, true, "/zerion/test")
	b.Have(1, false, "/zerion/test")

	rig.Must(t, b.StopController(context.Background()))
	b.Copies("/zerion/test")
	b.forget(t)
	rig.Must(t, b.StartController())
	b.Converged(2)
	if p := b.Purge(`{"exact":"/coingecko/x"}`, "?wait=60s"); p.Acknowledged != 2 {
		t.Errorf("%+v", p)
	}
	for i := range b.Nodes {
		b.Have(i, false, "/zerion/test")
	}
}

// A stopped node holds nothing up, and one that starts again begins empty.
func TestPurgeAndRestartedNodes(t *testing.T) { e2e.Virtual(t, testPurgeAndRestartedNodes) }

func testPurgeAndRestartedNodes(t *testing.T) {
	b := start(t, 2, clustertest.Unlimited, clustertest.Cached)
	b.Copies("/zerion/test")
	rig.Must(t, b.Nodes[1].Stop(context.Background()))
	if p := b.Purge(`{"provider":"zerion"}`, "?wait=60s"); p.Nodes != 1 || p.Acknowledged != 1 {
		t.Errorf("%+v", p)
	}
	rig.Must(t, b.RestartNode(1))
	b.Converged(2)
	if p := b.Purge(`{"provider":"coingecko"}`, "?wait=60s"); p.Nodes != 2 || p.Acknowledged != 2 || p.Entries != 0 {
		t.Errorf("%+v", p)
	}
	b.Have(1, false, "/zerion/test")
}

// Under load no request that begins after a purge was acknowledged gets what the
// provider said before, on no node.
func TestPurgeUnderLoad(t *testing.T) { e2e.Virtual(t, testPurgeUnderLoad) }

func testPurgeUnderLoad(t *testing.T) {
	var truth atomic.Int64
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		now := truth.Load()
		<-time.After(time.Millisecond) // so that answers are on their way all the time
		_, _ = io.WriteString(w, strconv.FormatInt(now, 10))
	}))
	b := start(t, 3, clustertest.Unlimited+"providers: {up: {upstream: \""+provider.URL+"\", cache_mode: default}}\n", clustertest.Cached)
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for c := range 6 {
		clients.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				a, err := b.Try("GET", b.URL(c%3)+"/up/x", "", "Accept", fmt.Sprint(n%2), "Cache-Control", []string{"max-age=60", "no-cache"}[n/2%2])
				if err != nil || a.Status != http.StatusOK {
					t.Errorf("%d %s %v", a.Status, a.Body, err)
					return
				}
			}
		})
	}
	for range 50 {
		now := truth.Add(1)
		if p := b.Purge(`{"exact":"/up/x"}`, "?wait=60s"); p.Acknowledged != 3 {
			t.Fatalf("%+v", p)
		}
		for i := range b.Nodes {
			for variant := range 2 {
				a, err := b.Try("GET", b.URL(i)+"/up/x", "", "Accept", fmt.Sprint(variant))
				if got, bad := strconv.ParseInt(a.Body, 10, 64); err != nil || bad != nil || got < now {
					t.Errorf("node %d: the provider says %d, the answer is %q (%s) %v", i, now, a.Body, a.Header.Get("Cache-Status"), err)
				}
			}
		}
	}
	close(stop)
	clients.Wait()
}
