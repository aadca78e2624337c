package accuracy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	localNodes    = 3
	natsRoundTrip = 150 * time.Millisecond
	leastLocal    = 85.0 // % of requests that wait for no message
)

// local measures whether nodes decide from local state, and what a fault costs them. The cases run
// side by side.
func (o Options) local(ctx context.Context, add func(Row)) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	cases := []struct {
		name    string
		measure func() ([]Row, error)
	}{
		{"150 ms round trip to NATS", func() ([]Row, error) { return o.distantLeader(ctx) }},
		{"the controller stalls for 1.5 s", func() ([]Row, error) { return o.unusedBuckets(ctx, stallController) }},
		{"the controller restarts cleanly", func() ([]Row, error) { return o.unusedBuckets(ctx, restartCleanly) }},
		{"kill -9 of a nearly idle apiproxy run", func() ([]Row, error) { return o.crashedRun(ctx) }},
	}
	rows := make([][]Row, len(cases))
	var running sync.WaitGroup
	for i, c := range cases {
		if !strings.Contains(c.name, o.Only) {
			continue
		}
		running.Go(func() {
			measured, err := c.measure()
			if err != nil {
				fail(fmt.Errorf("%s: %w", c.name, err))
				return
			}
			for _, row := range measured {
				row.Part = "local"
				row.Name = c.name
				row.Mode = ModeLeases
				row.LoadMean = loadAverage()
				rows[i] = append(rows[i], row)
			}
		})
	}
	running.Wait()
	for _, row := range slices.Concat(rows...) {
		add(row)
	}
	return context.Cause(ctx)
}

// presetCluster has the shipped presets whose windows have room for several requests at each of
// three nodes. It is not started yet, and has no nodes.
func (o Options) presetCluster() *planCluster {
	c := &planCluster{global: "{" + shippedGlobal + "}"}
	for _, p := range shippedPlans {
		if p.provider != fakeprovider.Etherscan {
			c.runs = append(c.runs, &planRun{id: "local", wait: shippedMaxWait, plan: p, options: o.Plans})
		}
	}
	return c
}

// addNodes lets each node join before the next one starts, because many at once overload a small machine.
func (c *cluster) addNodes(ctx context.Context, count int) error {
	for range count {
		node, err := c.servers.AddNode()
		if err != nil {
			return err
		}
		if !becomesReady(ctx, node, rig.Patience) {
			return fmt.Errorf("%s does not become ready:\n%s", node.Name, node.Output())
		}
	}
	return c.servers.AwaitNodes(ctx, count)
}

// offerThird sends random arrivals at a third of each plan's rate, and returns a trace for each run.
func (c *planCluster) offerThird(ctx context.Context, length time.Duration) []trace {
	b := balancerOf(c.servers.Nodes...)
	defer b.close()
	traces := make([]trace, len(c.runs))
	var loads sync.WaitGroup
	for i, run := range c.runs {
		loads.Go(func() {
			traces[i] = drive(ctx, b, newLoad("uniform", run.plan.short.rate()/3, length, run.seed()), run.request())
		})
	}
	loads.Wait()
	return traces
}

func balancerOf(nodes ...*rig.Server) *balancer {
	b := new(balancer)
	for _, node := range nodes {
		b.add(node)
	}
	return b
}

// count adds the requests of traces to the row.
func (r *Row) count(traces ...trace) {
	for _, seen := range traces {
		r.Offered += len(seen.requests)
		for _, q := range seen.requests {
			if q.status == http.StatusOK {
				r.Admitted++
			}
		}
	}
}

func (r *Row) expectAllServed() {
	if r.Offered == 0 || r.Admitted < r.Offered {
		r.miss("%d of %d served", r.Admitted, r.Offered)
	}
}

func (o Options) distantLeader(ctx context.Context) (rows []Row, err error) {
	c := o.presetCluster()
	defer c.stop()
	if err := c.start(ctx, o); err != nil {
		return nil, err
	}
	link, err := relay.New("127.0.0.1:0", strings.TrimPrefix(c.servers.NATSURL(), "nats://"))
	if err != nil {
		return nil, err
	}
	defer link.Close()
	link.Delay(natsRoundTrip / 2)
	c.servers.NodeNATS = "nats://" + link.Addr()
	if err := c.addNodes(ctx, localNodes); err != nil {
		return nil, err
	}
	pause(ctx, planSettleTime)
	for i, seen := range c.offerThird(ctx, 80*sec) {
		waits, err := c.leaderWaits(c.runs[i].account())
		if err != nil {
			return nil, err
		}
		rows = append(rows, judgeWaits(c.runs[i], seen, waits))
	}
	return rows, ctx.Err()
}

// leaderWaits is how many requests to a provider have waited for the leader, by the nodes' metrics.
func (c *cluster) leaderWaits(provider string) (sum int, err error) {
	series := fmt.Sprintf("api_proxy_leader_waits_total{provider=%q} ", provider)
	for _, node := range c.servers.Nodes {
		scraper := rig.NewConnections(node.Addr, 1)
		_, value, _ := strings.Cut(scraper.Send(http.MethodGet, "/metrics", "").Body, series)
		scraper.Close()
		var waits int
		if _, err := fmt.Sscan(value, &waits); err != nil {
			return 0, fmt.Errorf("reading %sat %s: %w", series, node.Name, err)
		}
		sum += waits
	}
	return sum, nil
}

// judgeWaits goes by the metric or by the clients' times, whichever is worse.
func judgeWaits(run *planRun, seen trace, waits int) Row {
	row := Row{Plan: run.plan.name, Nodes: localNodes, Over: run.over(true)}
	row.count(seen)
	slow := 0
	for _, q := range seen.requests {
		if q.took >= natsRoundTrip {
			slow++
		}
	}
	local := percent(row.Offered-max(waits, slow), row.Offered)
	row.Note = fmt.Sprintf("%.1f %% local: of %d requests, %d waited by the metric and %d took a round trip", local, row.Offered, waits, slow)
	row.Targets = fmt.Sprintf("over 0, all served, >= %g %% local", leastLocal)
	row.expectAllServed()
	if local < leastLocal {
		row.miss("%.1f %%", local)
	}
	return row
}

const minuteBuckets = `
rate_limit: {per_provider: {}}
plans:
  plain: {windows: {minute: {limit: 60, per: 1m, shape: bucket}}}
  expensive: {windows: {minute: {limit: 60, per: 1m, shape: bucket}}, costs: [{path: /export, cost: 50}, {path: "*", cost: 1}]}
providers:
  plain: {plan: plain, upstream: "http://%[1]s/zerion", cache_mode: off, auth: {type: basic, username_env: ZERION_API_KEY}}
  expensive: {plan: expensive, upstream: "http://%[1]s/coingecko", cache_mode: off, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}
`

// unusedBuckets requests a third of each bucket at once, after a fault of the controller.
func (o Options) unusedBuckets(ctx context.Context, fault func(context.Context, *rig.Server) error) (rows []Row, err error) {
	provider := fakeprovider.New(fakeprovider.Options{})
	if err := provider.Start("127.0.0.1:0"); err != nil {
		return nil, err
	}
	defer provider.Close()
	c, err := startCluster(ctx, settings{bin: o.Bin, dir: o.Dir, size: localNodes, text: fmt.Sprintf(minuteBuckets, provider.Addr())})
	if err != nil {
		return nil, err
	}
	defer c.stop()
	pause(ctx, time.Minute+planSettleTime) // The buckets are then full, even if they began empty.
	if err := fault(ctx, c.control); err != nil {
		return nil, err
	}
	if err := c.servers.AwaitNodes(ctx, localNodes); err != nil {
		return nil, err
	}
	c.settle(ctx)
	b := balancerOf(c.servers.Nodes...)
	defer b.close()
	for _, bucket := range []struct{ provider, title string }{
		{"plain", "60 a minute"},
		{"expensive", "60 a minute, and one method costs 50"},
	} {
		burst := newLoad("uniform", 0, 0, o.Plans.Seed)
		burst.calls = 20
		row := Row{Plan: bucket.title, Nodes: localNodes, Targets: "all served"}
		row.count(drive(ctx, b, burst, call{target: "/" + bucket.provider + "/test?n={n}"}))
		row.Note = fmt.Sprintf("%d of %d served", row.Admitted, row.Offered)
		row.expectAllServed()
		rows = append(rows, row)
	}
	return rows, ctx.Err()
}

func stallController(ctx context.Context, controller *rig.Server) error {
	if err := controller.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	pause(ctx, 1500*time.Millisecond)
	return controller.Signal(syscall.SIGCONT)
}

func restartCleanly(_ context.Context, controller *rig.Server) error {
	if err := controller.Stop(); err != nil {
		return err
	}
	return controller.Start()
}
