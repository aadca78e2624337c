// Package budgets runs one table of cases about budgets of tokens against real programs: a
// standalone node, one process, and three nodes. The results have to be equal.
package budgets

import (
	"flag"
	"fmt"
	"net/http"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/porttest"
)

// The tests mostly wait, so more of them run at once than there are processors.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6")
	e2e.Main(m)
}

// deployment is one way to run the product.
type deployment struct {
	// nodes are the URLs that callers use, and status is the server that knows the totals.
	nodes  []string
	status *rig.Server
	// launch starts all programs, stop ends them cleanly, and kill ends them as a power cut does.
	launch, stop, kill func()
	// cluster is nil unless the controller is a process of its own.
	cluster *rig.Cluster
}

var deployments = map[string]func(t *testing.T, o rig.Options) *deployment{
	"standalone":  func(t *testing.T, o rig.Options) *deployment { return separateProcesses(t, o, 0, 1) },
	"one process": oneProcess,
	"three nodes": func(t *testing.T, o rig.Options) *deployment { return separateProcesses(t, o, 1, 3) },
}

func separateProcesses(t *testing.T, o rig.Options, controllers, nodes int) *deployment {
	c := rig.NewForTest(t, o, controllers, nodes)
	d := &deployment{status: c.Nodes[0]}
	if controllers > 0 {
		d.status = c.Controllers[0]
		d.cluster = c
	}
	for _, n := range c.Nodes {
		d.nodes = append(d.nodes, n.URL())
	}
	d.launch = func() { must(t, c.Start()) }
	d.stop = func() { must(t, c.Stop()) }
	d.kill = func() {
		for _, s := range append(c.Controllers, c.Nodes...) {
			s.Kill()
		}
	}
	return d
}

func oneProcess(t *testing.T, o rig.Options) *deployment {
	c := rig.NewForTest(t, o, 0, 0)
	node, controller := porttest.Addr(t), porttest.Addr(t)
	var process *rig.Process
	return &deployment{
		nodes:  []string{fmt.Sprint("http://", node)},
		status: &rig.Server{Addr: controller},
		launch: func() {
			var err error
			process, err = c.LaunchRun(node, controller)
			must(t, err)
			t.Cleanup(process.Kill)
		},
		stop: func() { must(t, process.Stop()) },
		kill: func() { process.Kill() },
	}
}

// start launches the programs, and waits until all nodes are ready.
func (d *deployment) start(t *testing.T) {
	d.launch()
	c := e2e.NewClient(t)
	for _, node := range d.nodes {
		c.Eventually("the node is ready", func() bool {
			a, _ := c.Try("GET", node+"/ready", "", "Connection", "close")
			return a.Status == http.StatusOK
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
