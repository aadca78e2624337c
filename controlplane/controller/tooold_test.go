package controller

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

func TestOnlyNodesSinceThePreviousReleaseJoin(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	report := func(node string, schema int) {
		c.report(node, wire.Encode(wire.Report{Head: wire.Now(), Node: node, Incarnation: "1", Nonce: 1, State: status.Live, Stats: &wire.Stats{Schema: schema}}))
	}
	report("a", 0) // The first two releases report no level.
	report("b", config.SchemaPrevious-1)
	c.report("c", wire.Encode(wire.Report{Head: wire.Now(), Node: "c", Incarnation: "1", Nonce: 1, State: status.Live, Periods: map[string]quota.PeriodReport{"without series": {}}}))
	report("previous", config.SchemaPrevious)
	waittest.Until(t, "the previous release has joined", func() bool { return len(c.Status().Nodes) > 0 })
	if nodes := c.Status().Nodes; len(nodes) != 1 || nodes[0].ID != "previous" {
		t.Errorf("nodes: %+v", nodes)
	}
}
