package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/wire"
)

// Nonsense in the bucket of the configuration is ignored by all, a node that has
// just started included, and the next change goes on from the last good revision.
func TestGarbageInTheStore(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	b := start(t, 2, clustertest.HighLimits, s.use)
	nc, err := nats.Connect(s.forController)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	cfg, err := js.KeyValue(ctx, wire.ConfigBucket)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"garbage", `{"v":1}`, `{"v":1,"revision":7,"config":{"proxi":{}}}`, `{"v":1,"revision":8,"config":"x"}`} {
		if _, err := cfg.PutString(ctx, wire.ConfigKey, text); err != nil {
			t.Fatal(err)
		}
	}
	if err := cfg.Delete(ctx, wire.ConfigKey); err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.PutString(ctx, wire.ConfigKey, "garbage"); err != nil {
		t.Fatal(err)
	}
	if err := b.Nodes[0].Stop(ctx); err != nil {
		t.Fatal(err)
	}
	if err := b.RestartNode(0); err != nil {
		t.Fatal(err)
	}
	b.Eventually("a node has seen the nonsense", func() bool {
		return strings.Contains(b.Log("node-1", "error.log"), "the published configuration cannot be read")
	})
	b.Converged(2)
	for i, n := range b.Nodes {
		if got := n.Status().Config.Revision; got != 1 {
			t.Errorf("node %d runs revision %d", i, got)
		}
		if a := b.Get(b.URL(i) + "/zerion/test"); a.Status != 200 {
			t.Errorf("node %d answers %d", i, a.Status)
		}
	}
	if o := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`); o.Applied != 2 {
		t.Errorf("the next change: %+v", o)
	}
	if n := b.Metric(b.ControlURL(), `api_proxy_control_events_total{event="store_damaged"}`); n == 0 {
		t.Error("nobody was told")
	}
}
