package features

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/timeline"
)

func startAlchemy(t *testing.T, nodes int) (*e2e.Cluster, *timeline.Timeline) {
	c := e2e.Start(t, nodes, "proxy: {cache_ttl: 1m}\nproviders: {alchemy: {preset: alchemy-free}}", e2e.Controlled)
	line := &timeline.Timeline{Start: time.Now(), Latency: 100 * time.Millisecond, BlockTime: 12 * time.Second}
	rig.Must(t, errors.Join(c.Provider.Subscribe(true, "alchemy-free"), c.Provider.Follow(fakeprovider.Alchemy, line)))
	time.Sleep(20 * time.Second) // virtual; the bucket fills
	return c, line
}

// readBalances sends a batch of n different calls that cost 20 CU each, and counts its results.
func readBalances(t *testing.T, c *e2e.Cluster, node, first, n int) int {
	calls := make([]string, n)
	for i := range calls {
		calls[i] = fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_getBalance","params":["0x%040x","latest"]}`, i, first+i)
	}
	got, err := c.Client.Try("POST", c.URL(node)+"/alchemy/", "["+strings.Join(calls, ",")+"]")
	if err != nil || got.Status != 200 {
		t.Errorf("%v: %d %.300s", err, got.Status, got.Body)
	}
	return strings.Count(got.Body, `"result"`)
}

func TestBatchesInACluster(t *testing.T) {
	for name, tc := range map[string]struct {
		foreign, calls, least int
		lostController        bool
	}{
		"above the window":                  {calls: 180, least: 180},
		"beyond max_wait":                   {calls: 400, least: 215},
		"after another program":             {foreign: 1500, calls: 130, least: 130},
		"after it has emptied the bucket":   {foreign: 3000, calls: 50, least: 50},
		"above the share of a cut-off node": {calls: 100, least: 50, lostController: true},
	} {
		for _, nodes := range []int{1, 3} {
			e2e.RunVirtual(t, fmt.Sprint(name, " on ", nodes), func(t *testing.T) {
				c, line := startAlchemy(t, nodes)
				if tc.lostController {
					c.CrashController()
					time.Sleep(12 * time.Second) // virtual
				}
				line.SpendForeign(timeline.Units{Short: tc.foreign})
				if served := readBalances(t, c, 0, 0, tc.calls); served < tc.least {
					t.Errorf("%d of %d calls are served, want %d", served, tc.calls, tc.least)
				}
			})
		}
	}
}

// Each node takes the pool's tokens for denied, but the cluster loses them only once.
func TestNodesAreThrottledTogether(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c, line := startAlchemy(t, 3)
		line.SpendForeign(timeline.Units{Short: 3000})
		e2e.Together(3, func(node int) {
			if served := readBalances(t, c, node, 100*node, 10); served != 10 {
				t.Errorf("node %d serves %d calls", node, served)
			}
		})
	})
}

// The second batch reserves its whole price, and at its turn finds nearly all of its calls stored.
func TestRefundOfAQueuedBatchIsNotLost(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c, line := startAlchemy(t, 1)
		readBalances(t, c, 0, 0, 150)
		var callers sync.WaitGroup
		for _, n := range []int{20, 21} {
			callers.Go(func() { readBalances(t, c, 0, 1000, n) })
			time.Sleep(time.Millisecond) // virtual
		}
		callers.Go(func() { readBalances(t, c, 0, 2000, 25) })
		for range 400 {
			c.Client.Get(c.URL(0) + "/status") // It looks into the bucket.
			time.Sleep(10 * time.Millisecond)  // virtual
		}
		callers.Wait()
		readBalances(t, c, 0, 3000, 60)
		charges := line.Charges()
		if unused := charges[len(charges)-1].Room.Short; unused > 50 {
			t.Errorf("a batch has waited although the provider had %d CU more", unused)
		}
	})
}
