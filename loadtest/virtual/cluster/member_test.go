package cluster

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// A restarted node knows its periods, but has no units of them until the leader responds.
func TestRestartedNodeServesWhenReady(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const onlyAPeriod = `
rate_limit: {}
proxy: {cache_size: 0}
plans: {monthly: {windows: {month: {limit: 100k, per: month}}}}
providers: {zerion: {upstream: 'https://zerion.test', auth: {type: basic, username_env: ZERION_API_KEY}, plan: monthly, max_wait: 0s}}
`
		c := e2e.Start(t, 1, onlyAPeriod, e2e.Controlled)
		if a := c.Client.Get(c.URL(0) + "/zerion/test"); a.Status != 200 {
			t.Fatalf("before the restart: %d %s", a.Status, a.Body)
		}
		rig.Must(t, c.Nodes[0].Stop(t.Context()))
		c.Link(0).Delay(5 * time.Millisecond)
		rig.Must(t, c.RestartNode(0))
		ready := func() bool { return c.Client.Get(c.URL(0)+"/ready").Status == 200 }
		if !rig.Poll(t.Context(), e2e.Patience, time.Millisecond, ready) {
			t.Fatal("the node does not become ready")
		}
		if a := c.Client.Get(c.URL(0) + "/zerion/test"); a.Status != 200 {
			t.Errorf("after the restart: %d %s", a.Status, a.Body)
		}
	})
}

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
