package clustertest

import (
	"context"
	"slices"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// BriefGoodbye is for tests whose nodes stop without a controller, and need not wait for one.
func BriefGoodbye(o *cluster.Options) {
	usual := o.Node
	o.Node = func(i int, o *node.Options) {
		usual(i, o)
		o.DrainTimeout = time.Second
	}
}

// StopAlone stops a node that has no controller, and cuts its wait for one short.
func StopAlone(n *node.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return n.Stop(ctx)
}

// MustStopController stops the controller cleanly.
func (b *Bench) MustStopController() {
	b.T.Helper()
	rig.Must(b.T, b.StopController(context.Background()))
}

// SurvivesOutage requires that three nodes serve every request while NATS is unavailable, and apply
// a change afterwards. If breakLinks is nil, the controller stops instead.
func (b *Bench) SurvivesOutage(length time.Duration, breakLinks func()) {
	t := b.T
	requests := b.StartTraffic(100, b.URLs("/zerion/test")...)
	b.Eventually("traffic", func() bool { return requests.Completed() > 20 })
	stopped := breakLinks == nil
	if stopped {
		b.MustStopController()
	} else {
		breakLinks()
	}
	b.Eventually("the nodes notice", func() bool {
		return !slices.ContainsFunc(b.Nodes, func(n *node.Node) bool { return n.Status().Nodes[0].Mode != status.Holding })
	})
	<-time.After(length)
	var revision uint64
	if !stopped { // the API works, the nodes do not hear of it
		o := b.Change("PUT", "/api/v1/limits/global?wait=100ms", `{"rate":900000}`)
		revision = o.Revision
		if o.Applied != 0 {
			t.Errorf("applied while nobody can hear: %+v", o)
		}
	}
	if !stopped {
		b.Heal()
	} else if err := b.StartController(); err != nil {
		t.Fatal(err)
	}
	back := time.Now()
	b.Converged(3)
	t.Logf("converged %v after the end of the outage", time.Since(back).Round(time.Millisecond))
	if stopped {
		revision = b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`).Revision
	}
	for i, n := range b.Nodes {
		if got := n.Status().Config.Revision; got != revision {
			t.Errorf("node %d runs revision %d, want %d", i, got, revision)
		}
	}
	requests.End(t, 50)
}
