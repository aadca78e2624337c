package cluster

import (
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

// A node that is killed is gone with proof, its share is free for the others; one
// that is stopped says goodbye; one that is started again is the same node.
func TestMembers(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 3, clustertest.HighLimits)
	events := c.ListenToEvents()
	incarnation := func(id string) string { return c.Node(id).Incarnation }
	before := incarnation("node-1")

	f.Nodes[0].Kill()
	e := events.Wait(t, "node_left", "node-1")
	if e.Reason != "connection refused" || e.Incarnation != before {
		t.Errorf("killed: %+v", e)
	}
	if got := c.Node("node-1"); got.State != status.Gone || got.Left {
		t.Errorf("killed: %+v", got)
	}
	c.Eventually("its share is free", func() bool { return shareOf(c, "node-1", "zerion") == (share{}) })
	if err := f.RestartNode(0); err != nil {
		t.Fatal(err)
	}
	events.Wait(t, "node_joined", "node-1")
	awaitFleet(c, f, 3)
	if incarnation("node-1") == before {
		t.Error("the same incarnation after a new start")
	}

	// Killed and back before anybody has noticed.
	before = incarnation("node-2")
	f.Nodes[1].Kill()
	if err := f.RestartNode(1); err != nil {
		t.Fatal(err)
	}
	e = events.Wait(t, "node_left", "node-2")
	if e.Incarnation != before {
		t.Errorf("replaced: %+v", e)
	}
	events.Wait(t, "node_joined", "node-2")
	awaitFleet(c, f, 3)

	if err := f.Nodes[2].Stop(); err != nil {
		t.Error(err)
	}
	e = events.Wait(t, "node_left", "node-3")
	if e.Reason != "left" {
		t.Errorf("stopped: %+v", e)
	}
	if got := c.Node("node-3"); got.State != status.Gone || !got.Left {
		t.Errorf("stopped: %+v", got)
	}
	for state, want := range map[string]float64{"gone": 0, "left": 1} {
		if n := c.Metric(f.ControlURL, `api_proxy_control_nodes{state="`+state+`"}`); n != want {
			t.Errorf("%v nodes are %s, want %v", n, state, want)
		}
	}
	if a, err := c.Try("DELETE", c.BaseURL()+"/api/v1/nodes/node-2", "", "Authorization", "Bearer "+clustertest.Token); err != nil || a.Status != 409 {
		t.Errorf("the death of a live node is confirmed: %d %s %v", a.Status, a.Body, err)
	}
	if a, err := c.Try("DELETE", c.BaseURL()+"/api/v1/nodes/nobody", "", "Authorization", "Bearer "+clustertest.Token); err != nil || a.Status != 404 {
		t.Errorf("the death of a node that never was: %d %s %v", a.Status, a.Body, err)
	}
}

// A second process with the id of a node that lives is refused and ends with a
// clear word; the first goes on.
func TestDuplicateID(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 1, clustertest.HighLimits)
	before := c.Node("node-1").Incarnation
	second, _, err := f.Node(0, "--data-dir", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	code, err := second.Wait()
	if err != nil {
		second.Kill()
		t.Fatal(err)
	}
	if code != 1 || !strings.Contains(second.Output(), "the controller refused this node: another process uses the node id node-1") {
		t.Errorf("exit code %d:\n%s", code, second.Output())
	}
	awaitFleet(c, f, 1)
	if got := c.Node("node-1").Incarnation; got != before {
		t.Error("the first process was replaced")
	}
	if a := c.Get(f.NodeURLs[0] + "/zerion/test"); a.Status != 200 {
		t.Errorf("the first process answers %d", a.Status)
	}
	if n := c.Metric(f.ControlURL, `api_proxy_control_reports_refused_total{reason="duplicate_id"}`); n != 1 {
		t.Errorf("%v refusals are counted", n)
	}
}

// A node that drains says so, serves what it has begun, and then is gone.
func TestDraining(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 0, clustertest.HighLimits)
	p, _, err := f.Node(0, "--drain-delay", "1h")
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes = append(f.Nodes, p)
	awaitFleet(c, f, 1)
	if err := p.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	c.Eventually("the node drains", func() bool { return c.Node("node-1").State == status.Draining })
	if err := p.Stop(); err != nil { // a second signal: at once
		t.Error(err)
	}
	c.Eventually("the node is gone", func() bool { return c.Node("node-1").State == status.Gone })
}

// share is a node's part of a limit.
type share struct {
	Rate  float64 // requests per second
	Burst int64   // requests at once
}

// shareOf is a node's part of a limit as the controller sees it.
func shareOf(c *clustertest.Admin, id, limit string) share {
	c.T.Helper()
	var list struct {
		Nodes []struct {
			ID     string
			Shares map[string]share
		}
	}
	clustertest.Decode(c.T, c.API("GET", "/api/v1/nodes", "").Body, &list)
	for _, n := range list.Nodes {
		if n.ID == id {
			return n.Shares[limit]
		}
	}
	return share{}
}
