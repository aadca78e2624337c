package cluster

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// outage is how long NATS is away: longer than a node believes in a leader that
// it does not hear.
func outage() time.Duration {
	if long() {
		return 20 * time.Second
	}
	return 3 * time.Second
}

// Attempts to connect get no response, which the network in memory cannot imitate.
func TestSilentNATS(t *testing.T) {
	t.Parallel()
	b := start(t, 3, clustertest.HighLimits, relays)
	b.SurvivesOutage(outage(), b.Swallow)
}

// A controller that is frozen and goes on later does harm to nobody, and takes
// nobody for dead.
func TestFrozenController(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 3, clustertest.HighLimits)
	requests := c.StartTraffic(60, urls(f, "/zerion/test")...)
	c.Eventually("traffic", func() bool { return requests.Completed() > 20 })
	if err := f.Controller.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	c.Eventually("the nodes notice", func() bool {
		return !slices.ContainsFunc(f.NodeURLs, func(url string) bool { return modeOf(c, url) != status.Holding })
	})
	<-time.After(max(outage(), 11*time.Second)) // so long that silent nodes would be gone
	if err := f.Controller.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	back := time.Now()
	awaitFleet(c, f, 3)
	t.Logf("converged %v after the end of the outage", time.Since(back).Round(time.Millisecond))
	o := c.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`)
	if o.Nodes != 3 || o.Applied != 3 {
		t.Errorf("afterwards: %+v", o)
	}
	if left := c.Metric(f.ControlURL, `api_proxy_control_events_total{event="node_left"}`); left != 0 {
		t.Errorf("%v nodes were taken for dead", left)
	}
	requests.End(t, 100)
}

// A node that was killed and comes back without a controller goes on with its
// lease.
func TestKilledNodeComesBackAlone(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 1, clustertest.HighLimits)
	requests := c.StartTraffic(60, urls(f, "/zerion/test")...)
	c.Eventually("a lease that can be kept", func() bool { return requests.Completed() > 150 })
	requests.End(t, 100)
	f.Relay.Cut()
	f.Nodes[0].Kill()
	if err := f.RestartNode(0); err != nil {
		t.Fatal(err)
	}
	c.Eventually("a request is served", func() bool { return c.Get(f.NodeURLs[0]+"/zerion/test").Status == 200 })
	if got := modeOf(c, f.NodeURLs[0]); got != status.Holding {
		t.Errorf("mode %s", got)
	}
	f.Relay.Heal()
	awaitFleet(c, f, 1)
}

// startFleet is start with processes.
func startFleet(t testing.TB, nodes int, yaml string) (*rig.Fleet, *clustertest.Admin) {
	t.Helper()
	f, err := rig.StartFleet(t.TempDir(), clustertest.Token, nodes, e2e.Document(t, yaml))
	if err != nil {
		t.Fatal(err)
	}
	c := &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: func() string { return f.ControlURL }}
	c.State = func() string { // as far as there is one
		a, err := c.Try("GET", f.ControlURL+"/status?format=json", "")
		return fmt.Sprint(a.Body, err)
	}
	t.Cleanup(func() {
		c.Transport.CloseIdleConnections()
		if err := f.Stop(); err != nil {
			t.Error(err)
		}
	})
	rig.AwaitShares(t, nodes, func() status.Document { return c.Status(f.ControlURL) })
	return f, c
}

// awaitFleet waits until that many live nodes follow the controller at its newest
// revision.
func awaitFleet(c *clustertest.Admin, f *rig.Fleet, nodes int) {
	c.T.Helper()
	c.Eventually("all nodes follow the controller", func() bool {
		doc, n := c.Status(f.ControlURL), 0
		for _, node := range doc.Nodes {
			if node.State == status.Live && node.Revision == doc.Config.Revision && node.Mode == status.Leased {
				n++
			}
		}
		return n == nodes
	})
}

// modeOf is the mode of a node as it sees itself.
func modeOf(c *clustertest.Admin, url string) string { return c.Status(url).Nodes[0].Mode }

func urls(f *rig.Fleet, path string) (all []string) {
	for _, url := range f.NodeURLs {
		all = append(all, url+path)
	}
	return all
}
