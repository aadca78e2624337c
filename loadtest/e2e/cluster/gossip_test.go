package cluster

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// hearEachOther waits until the status of each node shows all of them.
func (b *bench) hearEachOther() {
	b.T.Helper()
	for _, n := range b.Nodes {
		b.Eventually("the status of a node shows the cluster", func() bool { return len(n.Status().Nodes) == len(b.Nodes) })
		if first := n.Status().Nodes[0].ID; first != n.ID() {
			b.T.Errorf("the status of %s begins with %s", n.ID(), first)
		}
	}
}

func TestGossipIsInTheBucket(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	b := start(t, 2, clustertest.HighLimits, s.use)
	connection, err := nats.Connect(s.forController)
	rig.Must(t, err)
	defer connection.Close()
	js, _ := connection.JetStream()
	var entry wire.Gossip
	b.Eventually("the node's entry has its usage", func() bool {
		b.Get(b.URL(0) + "/zerion/test")
		bucket, err := js.KeyValue(wire.GossipBucket)
		if err != nil {
			return false
		}
		stored, err := bucket.Get("node-1")
		if err != nil {
			return false
		}
		clustertest.Decode(t, string(stored.Value()), &entry)
		return entry.Stats != nil && len(entry.Stats.Usage) > 0 && len(entry.Breakers) > 0
	})
	if entry.Node != "node-1" || entry.Breakers[0].Provider != "zerion" || entry.Breakers[0].State != wire.BreakerClosed {
		t.Errorf("%+v", entry)
	}
	info, err := js.StreamInfo(wire.Stream(wire.GossipBucket))
	if err != nil || info.Config.Storage != nats.MemoryStorage || info.State.Consumers != 0 {
		t.Errorf("%+v, %v", info, err)
	}
}

// No node reaches the threshold of 5 alone.
func TestBreakersOpenTogetherWithoutALeader(t *testing.T) {
	t.Parallel()
	b := start(t, 3, clustertest.Breakers("1h"), startNATS(t).use)
	b.MustStopController()
	b.hearEachOther()
	b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1, Status: http.StatusInsufficientStorage})
	for i := range 5 {
		b.Send(http.MethodPost, b.URL(i%2)+"/zerion/test", "{}")
	}
	for _, n := range b.Nodes {
		b.Eventually("each node's breaker is open", func() bool { return n.Status().Providers["zerion"].State == wire.BreakerOpen })
	}
	if a := b.Get(b.URL(2) + "/coingecko/test"); a.Status != http.StatusOK {
		t.Errorf("another provider: %d %s", a.Status, a.Body)
	}
}

func TestANewLeaderReadsAGoodbye(t *testing.T) {
	t.Parallel()
	yaml := clustertest.Plan("alchemy", "{limit: 480, per: month}", []int{1}) + "cluster: {lost_after: 1h}\n"
	b := start(t, 2, yaml, startNATS(t).use, clustertest.BriefGoodbye)
	b.AwaitPromises(480 / 8)
	b.MustStopController()
	b.hearEachOther()
	for range 7 {
		b.Eventually("the node serves", func() bool { return b.Get(b.URL(0)+"/alchemy/bytes/1").Status == http.StatusOK })
	}
	rig.Must(t, b.Nodes[0].Stop(context.Background()))
	rig.Must(t, b.StartController())
	b.Eventually("the leader knows that the node has left", func() bool { return b.Node("node-1").Left })
	b.Eventually("its share is free, and its units are counted", func() bool { return b.Month().Used == 7 && b.Month().Unaccounted == 0 && b.Month().Standby >= 55 })
	b.WantRequestsInUsage(7)
}

func TestNATSWithoutGossipWorksAsBefore(t *testing.T) {
	t.Parallel()
	s := startEditedNATS(t, func(users string) string {
		users = strings.ReplaceAll(users, `, "$KV.gossip.*"] }`, "] }")
		return regexp.MustCompile(`(?m)^.*gossip.*\n`).ReplaceAllString(users, "")
	})
	b := start(t, 2, clustertest.HighLimits, s.use)
	const warning = "nodes cannot reach each other"
	requests := b.StartTraffic(20, b.URLs("/zerion/test")...)
	b.Eventually("the node warns", func() bool { return strings.Contains(b.Log("node-1", "error.log"), warning) })
	b.MustStopController()
	b.Eventually("the node has no leader", func() bool { return b.Nodes[0].Status().Nodes[0].Mode == status.Holding })
	requests.End(t, 20)
	if log := b.Log("node-1", "error.log"); strings.Count(log, warning) != 1 || strings.Contains(log, "NATS reported an error") {
		t.Errorf("want one warning:\n%s", log)
	}
}

// Only the first node sends a request, so the other one can know of the closure only from it.
func TestClosuresArePassedOnWithoutALeader(t *testing.T) {
	t.Parallel()
	yaml := strings.Replace(clustertest.Monthly, "unit: CU,", "unit: CU, signals: [{status: 402, means: spent, window: month}],", 1)
	b := start(t, 2, yaml, startNATS(t).use)
	b.MustStopController()
	b.hearEachOther()
	b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1, Status: http.StatusPaymentRequired})
	b.Eventually("the other node has closed the month", func() bool {
		b.Get(b.URL(0) + "/zerion/test")
		return b.Nodes[1].Status().Providers["zerion"].Accounts[0].Windows[0].Closed != nil
	})
}
