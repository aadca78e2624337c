package accuracy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

const (
	mostCPUGrowth = 1.15 // against the last release
	activeCallers = 60
)

// cpuCase is a cluster in which the controller has much to do.
type cpuCase struct {
	name           string
	nodes, callers int
}

// controllerCPU compares the controller with that of the last release.
func (o Options) controllerCPU(ctx context.Context, add func(Row)) error {
	release := rig.Releases[len(rig.Releases)-1]
	releaseBin, err := rig.CompileRelease(release, o.Bin, o.Dir)
	if errors.Is(err, rig.ErrNoHistory) {
		fmt.Fprintln(o.Progress, "the part cpu is skipped:", err)
		return nil
	}
	if err != nil {
		return err
	}
	for _, c := range []cpuCase{{"100 nodes", 100, 0}, {"1,000 callers with budgets", 10, 1000}} {
		if !strings.Contains(c.name, o.Only) {
			continue
		}
		rows, err := c.compare(ctx, o, releaseBin)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		row, old := rows[0], rows[1]
		ratio := row.ControlCPU / old.ControlCPU
		row.Note = fmt.Sprintf("%.2f times: %.3f against %.3f core, %.0f against %.0f messages/s, %d against %d of %d served",
			ratio, row.ControlCPU, old.ControlCPU, row.Messages, old.Messages, row.Admitted, old.Admitted, row.Offered)
		row.Targets = fmt.Sprintf("over 0, all served, controller <= %g times the CPU of %s", mostCPUGrowth, release)
		row.expectAllServed()
		if row.ControlCPU == 0 || old.ControlCPU == 0 {
			row.miss("a controller did not send its metrics in time")
		} else if ratio > mostCPUGrowth {
			row.miss("%.2f times", ratio)
		}
		add(row)
	}
	return nil
}

// compare measures this build and the release. Large clusters run in turn, because two of them
// overload a small machine.
func (c cpuCase) compare(ctx context.Context, o Options, releaseBin string) ([]Row, error) {
	if c.nodes < 100 {
		return c.sideBySide(ctx, o, o.Bin, releaseBin)
	}
	current, err := c.sideBySide(ctx, o, o.Bin)
	if err != nil {
		return nil, err
	}
	release, err := c.sideBySide(ctx, o, releaseBin)
	return append(current, release...), err
}

// sideBySide gives a cluster of each build the same arrivals at the same time, so that other work on
// the machine affects all alike. The nodes are processes, because each build has its own reports.
func (c cpuCase) sideBySide(ctx context.Context, o Options, bins ...string) ([]Row, error) {
	var clusters []*planCluster
	defer func() {
		for _, cluster := range clusters {
			cluster.stop()
		}
	}()
	for _, bin := range bins {
		cluster := o.presetCluster()
		clusters = append(clusters, cluster)
		if c.callers > 0 {
			cluster.addCallers(c.callers)
		}
		o.Bin = bin
		if err := cluster.start(ctx, o); err != nil {
			return nil, err
		}
		// With one processor each, many nodes spend less time looking for work.
		cluster.servers.NodeEnv = append(cluster.servers.NodeEnv, "GOMAXPROCS=1")
		if err := cluster.addNodes(ctx, c.nodes); err != nil {
			return nil, err
		}
		fmt.Fprintf(o.Progress, "cpu: %d nodes of %s are ready\n", c.nodes, bin)
	}
	rows := make([]Row, len(bins))
	var running sync.WaitGroup
	for i, cluster := range clusters {
		running.Go(func() { rows[i] = c.measure(ctx, cluster, o.Length) })
	}
	running.Wait()
	return rows, ctx.Err()
}

// measure warms the cluster up, and then measures for three times as long.
func (c cpuCase) measure(ctx context.Context, cluster *planCluster, warmUpTime time.Duration) Row {
	row := Row{Part: "cpu", Name: c.name, Plan: "three presets", Mode: ModeLeases, Nodes: c.nodes}
	cluster.offerThird(ctx, warmUpTime)
	for _, run := range cluster.runs {
		run.options.Seed++ // Otherwise the requests would go to the very nodes that were warmed up.
	}
	before := cluster.usage(ctx)
	row.count(cluster.offerThird(ctx, 3*warmUpTime)...)
	row.Messages, row.ControlCPU = cluster.usage(ctx).since(before)
	for _, run := range cluster.runs {
		row.Over = max(row.Over, run.over(true))
	}
	row.LoadMean = loadAverage()
	return row
}

// addCallers gives each caller a monthly budget at one of the providers. The first ones are active.
func (c *planCluster) addCallers(count int) {
	text := []byte("proxy: {unknown_callers: refuse}\ncallers:\n")
	for i := range count {
		run := c.runs[i%len(c.runs)]
		text = fmt.Appendf(text, "  c%d: {tokens: [{sha256: %q}], budgets: {%s: {month: {limit: 10000, per: month}}}}\n",
			i, config.HashedToken("a", budgetToken(i)).SHA256, run.account())
		if i < activeCallers {
			run.tokens = append(run.tokens, budgetToken(i))
		}
	}
	c.callers = string(text)
}
