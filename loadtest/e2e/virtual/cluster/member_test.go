package cluster

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/e2e/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// A node that says that it is ready has tokens, in the first second of a new cluster too.
func TestReadyIsServed(t *testing.T) { e2e.Virtual(t, testReadyIsServed) }

func testReadyIsServed(t *testing.T) {
	c := e2e.Launch(t, 1, clustertest.HighLimits, e2e.Controlled)
	client := c.Client
	ready := func() bool { return client.Get(c.URL(0)+"/ready").Status == 200 }
	if !rig.Poll(t.Context(), e2e.Patience, time.Millisecond, ready) {
		t.Fatal("the node does not become ready")
	}
	if a := client.Get(c.URL(0) + "/zerion/test"); a.Status != 200 {
		t.Errorf("%d %s", a.Status, a.Body)
	}
}
