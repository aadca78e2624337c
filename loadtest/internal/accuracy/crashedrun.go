package accuracy

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/porttest"
)

const (
	runCrashes        = 3
	mostUnaccountedCU = 5000 // for each crash
)

// crashedRun kills "apiproxy run" while no request is in flight, and starts it on the same data.
func (o Options) crashedRun(ctx context.Context) ([]Row, error) {
	c := o.presetCluster()
	defer c.stop()
	s, err := c.startProviders(o)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.Dir, "run-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	servers, err := rig.New(rig.Options{Dir: dir, Bin: o.Bin, Seed: []byte(s.text), Token: adminToken, NodeEnv: s.env}, 0, 0)
	if err != nil {
		return nil, err
	}
	node, releaseNode, err := reserveServer()
	if err != nil {
		return nil, err
	}
	defer releaseNode()
	control, releaseControl, err := reserveServer()
	if err != nil {
		return nil, err
	}
	defer releaseControl()
	api := cluster{control: control}
	rows := make([]Row, len(c.runs))
	for crashes := range runCrashes + 1 {
		node.Process, err = servers.LaunchRun(node.Addr, control.Addr)
		if err != nil {
			return nil, err
		}
		var doc status.Document
		err = c.sendFew(ctx, node, rows)
		if err == nil {
			pause(ctx, totalsPatience)
			err = api.call(ctx, http.MethodGet, "/status?format=json", nil, &doc)
		}
		node.Kill()
		if err != nil {
			return nil, err
		}
		for i, run := range c.runs {
			rows[i].judgeCrashes(run, totalIn(&doc, run), crashes)
		}
	}
	return rows, nil
}

// reserveServer returns a server that has only an address.
func reserveServer() (s *rig.Server, release func(), err error) {
	port, release, err := porttest.Reserve()
	return &rig.Server{Addr: fmt.Sprint("127.0.0.1:", port)}, release, err
}

// sendFew waits until the node is ready, and counts three requests for each run in its row.
func (c *planCluster) sendFew(ctx context.Context, node *rig.Server, rows []Row) error {
	if !becomesReady(ctx, node, rig.Patience) {
		return fmt.Errorf("apiproxy run does not become ready:\n%s", node.Output())
	}
	b := balancerOf(node)
	defer b.close()
	for range 3 {
		pause(ctx, time.Second)
		for i, run := range c.runs {
			single := newLoad("uniform", 0, 0, run.seed())
			single.calls = 1
			rows[i].count(drive(ctx, b, single, run.request()))
		}
	}
	return nil
}

// judgeCrashes notes the total after so many crashes. The row keeps the first miss.
func (r *Row) judgeCrashes(run *planRun, t total, crashes int) {
	r.Plan = run.plan.name
	r.Nodes = 1
	r.Over = run.over(true)
	r.Note = fmt.Sprintf("units of the %s after %d crashes: %.0f used, %.0f unaccounted, %.0f at the provider",
		t.window, crashes, t.used*t.cost, t.unaccounted*t.cost, t.arrived*t.cost)
	r.Targets = "all served, used <= provider <= used + unaccounted"
	countsCU := run.plan.provider == fakeprovider.Alchemy
	if countsCU {
		r.Targets += fmt.Sprintf(", <= %d CU unaccounted a crash", mostUnaccountedCU)
	}
	if r.Missed != "" {
		return
	}
	r.expectAllServed()
	if !boundedTotal(run, t) {
		r.miss("used is off by %.0f after crash %d", (t.used-t.arrived)*t.cost, crashes)
	}
	if countsCU && t.unaccounted*t.cost > float64(crashes*mostUnaccountedCU) {
		r.miss("%.0f CU unaccounted after crash %d", t.unaccounted*t.cost, crashes)
	}
}
