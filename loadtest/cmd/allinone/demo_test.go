package main

import (
	"context"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// The demo's callers are charged, and a restart keeps the totals.
func TestDemoSurvivesARestart(t *testing.T) {
	rig.AvoidMidnight(t)
	doc, err := demoConfig()
	if err != nil {
		t.Fatal(err)
	}
	const anyPort = "127.0.0.1:0"
	o := cluster.Options{Nodes: 1, Config: doc, Listen: anyPort, ControlListen: anyPort, ProviderListen: anyPort, Dir: t.TempDir(), LogDir: t.TempDir()}
	o.Node = func(_ int, no *node.Options) { no.DrainDelay = 0 }
	o.BindKeys = true
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, first := range []bool{true, false} {
		c, err := cluster.Start(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.WaitConverged(ctx, 1); err != nil {
			t.Error(err)
		}
		if first {
			demoTraffic(ctx, c)
			if state := c.Controller.Status(); len(state.Advice)+len(state.NotPermitted) > 0 {
				t.Errorf("the demo has advice %+v, and refuses %v", state.Advice, state.NotPermitted)
			}
		} else {
			var month float64
			for _, w := range c.Controller.Status().Providers["alchemy"].Accounts[0].Windows {
				if w.Name == "month" {
					month = w.Used
				}
			}
			// 15 calls of 20 CU, unless the month has just ended.
			if now := time.Now().UTC(); month < 300 && now.Add(-time.Minute).Month() == now.Month() {
				t.Errorf("%v CU are used after the restart, want 300", month)
			}
		}
		if err := c.Stop(ctx); err != nil {
			t.Fatal(err)
		}
	}
}
