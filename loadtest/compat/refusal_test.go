//go:build compat

package compat

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// The controller and one node are upgraded, and another node of a release that is too old stays.
// That one learns both upgrade paths and exits, also after a restart, and the month is not exceeded.
func TestOldNodeIsRefused(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *build) {
		if old.name == rig.Releases[len(rig.Releases)-1] && old.schema != config.SchemaPrevious {
			t.Fatal("only the last release's level may mix: raise config.SchemaPrevious")
		}
		if old.canMix() {
			t.Skip("it may join")
		}
		document := smallMonth
		if old.first() {
			document = withoutPlan
		}
		c := startCluster(t, old, 1, 2, document)
		outdated, upgraded := c.nodes[0], c.nodes[1]
		c.spend(outdated.URL()+"/paid/paid", 10)
		// The old node may get all of a limit while the other one is stopped. Without its address, the
		// next controller could not prove that it has exited, and would withhold that share for hold.
		c.Eventually("the controller knows the nodes' addresses", c.knowsAllAddresses)
		c.restart(upgraded, current, func() { c.replace(current, c.controllers...) })

		c.expectExit(outdated)
		rig.Must(t, outdated.Launch())
		c.expectExit(outdated)
		if !old.first() {
			c.expectExactBill(upgraded)
		}

		c.replace(current, outdated)
		c.Eventually("the upgraded node has joined", func() bool { return c.isLive(outdated) })
	})
}

func (c *cluster) knowsAllAddresses() bool {
	nodes := c.status().Nodes
	return len(nodes) == len(c.nodes) && !slices.ContainsFunc(nodes, func(n status.Node) bool { return n.Address == "" })
}

func namesBothPaths(text string) bool {
	return strings.Contains(text, "one release at a time") && strings.Contains(text, "stop all programs")
}

// expectExit sends a node requests until it has exited as refused, or has got many.
func (c *cluster) expectExit(n *server) {
	c.t.Helper()
	requests := 0
	c.Eventually("the old node exits", func() bool {
		if requests < smallMonthLimit/8 {
			if _, err := c.Try("GET", n.URL()+"/paid/paid", ""); err == nil {
				requests++
			}
		}
		return n.Ended()
	})
	if code, _ := n.Wait(); code == 0 || !namesBothPaths(n.Output()) {
		c.t.Errorf("want a failure that names both paths, got exit code %d:\n%s", code, n.Output())
	}
}

func (c *cluster) isLive(n *server) bool {
	return slices.ContainsFunc(c.status().Nodes, func(node status.Node) bool { return node.ID == n.Name && node.State == status.Live })
}

// expectExactBill uses the month up through a node. The upstream must not get more, and the
// controller must show all that it got as used or unaccounted.
func (c *cluster) expectExactBill(n *server) {
	c.t.Helper()
	url := n.URL() + "/paid/paid"
	c.awaitStatus(url, http.StatusOK)
	c.Eventually("the month is used up", func() bool {
		for c.sent.Load() <= smallMonthLimit {
			if c.Get(url).Status != http.StatusOK {
				break
			}
		}
		w := c.month()
		return w.Used+w.Unaccounted >= smallMonthLimit-1 // A stop of 8555a26 loses a part of a unit.
	})
	w, sent := c.month(), float64(c.sent.Load())
	c.t.Logf("the upstream counts %v; %v are used and %v unaccounted", sent, w.Used, w.Unaccounted)
	if sent > smallMonthLimit || sent < smallMonthLimit/2 || w.Used > sent+1 {
		c.t.Errorf("the upstream counts %v of %d, and the controller shows %+v", sent, smallMonthLimit, w)
	}
}
