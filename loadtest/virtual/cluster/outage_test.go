package cluster

import (
	"context"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// While NATS is away, whatever the reason, no request fails because of it; when
// it is back all is as before, a change that was made meanwhile included.
func TestOutages(t *testing.T) {
	const length = 20 * time.Second
	e2e.RunVirtual(t, "stopped", func(t *testing.T) {
		start(t, 3, clustertest.HighLimits).SurvivesOutage(length, nil)
	})
	e2e.RunVirtual(t, "partitioned", func(t *testing.T) {
		b := start(t, 3, clustertest.HighLimits)
		b.SurvivesOutage(length, b.Hold)
	})
	e2e.RunVirtual(t, "cut", func(t *testing.T) {
		b := start(t, 3, clustertest.HighLimits)
		b.SurvivesOutage(length, b.Cut)
	})
}

// The store is lost, file copy and all: the controller recovers what the nodes run, and
// its seed does not replace that.
func TestStoreLost(t *testing.T) { e2e.Virtual(t, testStoreLost) }

func testStoreLost(t *testing.T) {
	b := start(t, 2, clustertest.HighLimits)
	var last uint64
	for range 5 {
		last = b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`, "If-Match", b.API("GET", "/api/v1/config", "").Header.Get("ETag")).Revision
	}
	rig.Must(t, b.StopController(context.Background()))
	b.forget(t)
	rig.Must(t, b.StartController())
	b.Converged(2)
	for i, n := range b.Nodes {
		doc := n.Status()
		if doc.Config.Revision <= last || doc.Limits.Global.Rate != 900000 {
			t.Errorf("node %d: revision %d with a limit of %v, want more than %d and the limit that was in force", i, doc.Config.Revision, doc.Limits.Global.Rate, last)
		}
	}
}

// A node that starts while the controller is away runs what it ran last, at
// once: whether the address of NATS refuses or swallows everything.
func TestStartWithoutController(t *testing.T) { e2e.Virtual(t, testStartWithoutController) }

func testStartWithoutController(t *testing.T) {
	b := start(t, 1, clustertest.HighLimits)
	revision := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`).Revision
	for _, row := range []struct {
		name  string
		begin func()
	}{{"refused", b.Cut}, {"swallowed", b.Hold}} {
		rig.Must(t, b.Nodes[0].Stop(context.Background()))
		row.begin()
		rig.Must(t, b.RestartNode(0))
		if got := b.Nodes[0].Status().Config.Revision; got != revision {
			t.Errorf("%s: revision %d, want %d", row.name, got, revision)
		}
		// It handed its lease back when it stopped, so it knows better than to spend.
		if a := b.Get(b.URL(0) + "/zerion/test"); a.Status != 429 {
			t.Errorf("%s, without a lease: %d %s", row.name, a.Status, a.Body)
		}
		if a := b.Get(b.URL(0) + "/ready"); a.Status != 503 {
			t.Errorf("%s, ready without a lease: %d %s", row.name, a.Status, a.Body)
		}
		b.Heal()
		b.Converged(1)
		b.Eventually(row.name+": ready", func() bool { return b.Get(b.URL(0)+"/ready").Status == 200 })
		b.Eventually(row.name+": served with the controller", func() bool { return b.Get(b.URL(0)+"/zerion/test").Status == 200 })
	}
}
