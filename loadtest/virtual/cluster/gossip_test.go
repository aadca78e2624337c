package cluster

import (
	"bytes"
	"flag"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/host/hosttest"
	"apiproxy.internal/shared/wire"
)

var gossipNodes = flag.Int("nodes", 30, "the size of the cluster in TestGossipOfManyNodes")

// The controller loses its NATS, which the nodes still reach. Each node has one request a second.
func TestGossipOfManyNodes(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) {
		const seconds = 12
		nodes := *gossipNodes
		b := start(t, nodes, clustertest.Plan("alchemy", "{limit: 1000000, per: month}", []int{1}))
		var served, received atomic.Int64
		traffic := func(seconds int) {
			e2e.Together(nodes*seconds, func(i int) {
				time.Sleep(time.Duration(i+1) * time.Second / time.Duration(nodes)) // virtual
				if b.Get(b.URL(i%nodes)+"/alchemy/bytes/1").Status == http.StatusOK {
					served.Add(1)
				}
			})
		}
		traffic(3)
		b.StoreLink().Hold()
		traffic(4)
		for i := range nodes {
			b.Link(i).Observe(func(p hosttest.Packet) { received.Add(int64(bytes.Count(p.Data, []byte("MSG $KV.gossip.")))) })
		}
		traffic(seconds)
		rate := received.Load() / seconds
		t.Logf("%d nodes receive %d entries a second", nodes, rate)
		if perNode := rate / int64(nodes); perNode < 5 || perNode > 19 {
			t.Errorf("each node receives %d entries a second", perNode)
		}
		if want := int64(nodes * (seconds + 7)); served.Load() != want {
			t.Errorf("%d of %d requests were served", served.Load(), want)
		}

		b.VanishNode(0) // Its last entry lacks its last requests.
		b.Fault(fakeprovider.Fault{Provider: "alchemy", ErrorRate: 1, Status: http.StatusInsufficientStorage})
		e2e.Together(nodes-2, func(i int) { b.Send(http.MethodPost, b.URL(i+2)+"/alchemy/bytes/1", "{}") })
		time.Sleep(1500 * time.Millisecond) // virtual
		for _, n := range b.Nodes[1:] {
			if state := n.Status().Providers["alchemy"].State; state != wire.BreakerOpen {
				t.Errorf("the breaker of %s is %s", n.ID(), state)
			}
		}

		b.StoreLink().Heal()
		b.Converged(nodes - 1)
		spent := float64(served.Load()) + float64(nodes-2)
		b.Eventually("the next leader counts all that was spent", func() bool { return b.Month().Used+b.Month().Unaccounted >= spent })
	})
}
