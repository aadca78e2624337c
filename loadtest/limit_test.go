package loadtest_test

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// The product's main job, which is here so that make test has it: a controller and three nodes
// take a changed limit, keep it together and show it.
func TestChangeOfALimit(t *testing.T) { e2e.Virtual(t, testChangeOfALimit) }

func testChangeOfALimit(t *testing.T) {
	b := clustertest.Start(t, 3, clustertest.HighLimits)
	o := b.Change("PUT", "/api/v1/limits/per_ip?wait=30s", `{"rate":"1/m","burst":5}`)
	if o.Nodes != 3 || o.Applied != 3 || len(o.Pending) != 0 {
		t.Fatalf("%+v", o)
	}
	// The limit of a client is each node's own until it is a suspect, and tokens of
	// one that spends fast are taken back from the other nodes: so one node gives
	// five, and none ever more.
	for i := range b.Nodes {
		got := b.CountStatuses(20, b.URL(i)+"/zerion/test")
		if (i == 0 && got[200] != 5) || got[200] > 5 || got[200]+got[429] != 20 {
			t.Errorf("node %d: %v, want 5 admitted at most", i, got)
		}
	}

	o = b.Change("PUT", "/api/v1/limits/per_provider/coingecko?wait=30s", `{"rate":"1/h","burst":7}`)
	if o.Nodes != 3 || o.Applied != 3 {
		t.Fatalf("%+v", o)
	}
	b.Change("PUT", "/api/v1/limits/per_ip?wait=30s", `{"rate":1000000,"burst":1000000}`)
	b.Converged(3)
	passed := 0
	for i := range b.Nodes {
		passed += b.CountStatuses(20, b.URL(i)+"/coingecko/test")[200]
	}
	if arrived := b.Provider.Stats(1).Arrivals; passed == 0 || passed > 7 || arrived != int64(passed) {
		t.Errorf("%d of 60 requests passed a limit of 7 for the cluster, %d arrived", passed, arrived)
	}
	b.Eventually("the status shows the new limit", func() bool {
		limit := b.Status(b.ControlURL()).Providers["coingecko"].Limit
		return limit != nil && limit.Burst == 7
	})
}
