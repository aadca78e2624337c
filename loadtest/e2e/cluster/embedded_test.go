package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/porttest"
)

// peer starts the controller at a position among three whose embedded NATS is one cluster.
func peer(t *testing.T, at []string, i int, change func(o *controller.Options)) *supervised {
	t.Helper()
	return supervise(t, func(o *controller.Options) {
		o.ClusterListen, o.ClusterPeers, o.ClusterSecret = at[i], strings.Join(at, ","), "of-the-routes"
		change(o)
	})
}

// Three controllers with their embedded NATS are one cluster, and any of them may be the first
// to lead. When that one ends, another one leads, and the nodes find it though they were told
// of the first only.
func TestEmbeddedCluster(t *testing.T) {
	t.Parallel()
	relay, err := relay.New("127.0.0.1:0", porttest.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	nodes := e2e.Start(t, 2, clustertest.HighLimits, func(o *cluster.Options) {
		o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.Source, o.NATSURL = 0, nil, "nats://"+relay.Addr() }
	}, clustertest.BriefGoodbye)
	at, forNodes, all := porttest.Addrs(t, 3), porttest.Addrs(t, 3), make([]*supervised, 3)
	e2e.Together(3, func(i int) {
		doc := fakeprovider.Redirect(e2e.Document(t, clustertest.HighLimits), nodes.Provider.Addr())
		all[i] = peer(t, at, i, func(o *controller.Options) {
			o.NATSListen = forNodes[i]
			o.Source = func() (*config.Document, []config.Problem, error) { return doc, nil, nil }
		})
	})
	first := -1
	nodes.Client.Eventually("a controller leads", func() bool {
		first = slices.IndexFunc(all, (*supervised).leads)
		return first >= 0
	})
	relay.Retarget(forNodes[first])
	for _, n := range nodes.Nodes {
		nodes.Client.Eventually("a node has its shares", func() bool { return n.Unready() == "" && n.Settled() })
	}

	leader, others := all[first], slices.Delete(slices.Clone(all), first, first+1)
	requests := leader.StartTraffic(60, nodes.URLs("/zerion/test")...)
	for i, c := range others {
		c.ready()
		if o := c.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":`+strings.Repeat("9", 5+i)+`}`); o.Applied != 2 {
			t.Errorf("through %s: %+v", c.Addr(), o)
		}
	}
	if err := leader.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	for _, c := range others {
		c.Obeyed()
	}
	requests.End(t, 50)
}

// After all three have ended at once, as in a power failure, two of them are enough.
func TestEmbeddedClusterOutage(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	at, dirs := porttest.Addrs(t, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	all := make([]*supervised, 3)
	begin := func(i int) { all[i] = peer(t, at, i, func(o *controller.Options) { o.DataDir = dirs[i] }) }
	e2e.Together(3, begin)
	all[2].ready() // Each controller has each bucket by then.
	all[2].Change("PUT", "/api/v1/limits/global", `{"rate":4321}`)
	e2e.Together(3, func(i int) { _ = all[i].Stop(context.Background()) })
	e2e.Together(2, begin)
	all[0].ready()
	if a := all[0].API("GET", "/api/v1/limits", ""); !strings.Contains(a.Body, "4321") {
		t.Errorf("the change is lost: %s", a.Body)
	}
}
