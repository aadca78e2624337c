package accuracy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

const (
	leastBudget = 98.0 // % of a budget that is used in spite of crashes
	mostGrowth  = 1.1  // of a report's size by idle callers
)

// budgetRun is a cluster whose callers all have the same budget at one fake provider.
type budgetRun struct {
	*cluster
	server *fakeprovider.Server
	client *http.Client

	refusal atomic.Pointer[string] // the first one
}

func budgetToken(caller int) string { return "token-of-accuracy-caller-" + strconv.Itoa(caller) }

func (o Options) startBudgets(ctx context.Context, nodes, callers int, windows string) (*budgetRun, error) {
	r := &budgetRun{server: fakeprovider.New(fakeprovider.Options{}), client: &http.Client{Timeout: 10 * sec, Transport: &http.Transport{MaxIdleConnsPerHost: 200}}}
	if err := r.server.Start("127.0.0.1:0"); err != nil {
		return nil, err
	}
	text := fmt.Appendf(nil, `rate_limit: {global: %s, per_ip: %s, per_provider: {}}
proxy: {unknown_callers: refuse}
providers: {api: {upstream: "http://%s/zerion", cache_mode: off, auth: {type: basic, username_env: ZERION_API_KEY}}}
callers:
`, openGlobal.yaml(), openIP.yaml(), r.server.Addr())
	for i := range callers {
		text = fmt.Appendf(text, "  c%d: {tokens: [{sha256: %q}], budgets: {api: {%s}}}\n", i, config.HashedToken("a", budgetToken(i)).SHA256, windows)
	}
	var err error
	if r.cluster, err = startCluster(ctx, settings{bin: o.Bin, dir: o.Dir, size: nodes, text: string(text)}); err != nil {
		r.close()
		return nil, err
	}
	pause(ctx, planSettleTime)
	return r, nil
}

func (r *budgetRun) close() {
	if r.cluster != nil {
		r.stop()
	}
	r.client.CloseIdleConnections()
	r.server.Close()
}

// send returns the status; 0 = there is no response.
func (r *budgetRun) send(ctx context.Context, node, caller int, path string) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.node(node).Addr+"/api"+path, http.NoBody)
	if err != nil {
		return 0
	}
	req.Header.Set("X-Proxy-Token", budgetToken(caller))
	resp, err := r.client.Do(req)
	if err != nil {
		return 0
	}
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		r.refusal.CompareAndSwap(nil, new(fmt.Sprintf("after %d others: %s", r.arrived(), body)))
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

func (r *budgetRun) arrived() int { return int(r.server.Stats(fakeprovider.Zerion).Arrivals) }

// budgets measures the rows of that part whose name contains o.Only.
func (o Options) budgets(ctx context.Context, add func(Row)) error {
	const month, short = "month: {limit: 5M, per: month}", ", second: {limit: 200, per: 1s}"
	for _, x := range []struct {
		name    string
		measure func(context.Context, *Row) error
	}{
		{"a budget of 1,000 under 200 parallel requests, nodes and leader killed", o.killedBudget},
		{"1,000 callers with a monthly budget, 50 active", func(ctx context.Context, r *Row) error { return o.manyBudgets(ctx, r, month) }},
		{"1,000 callers with a budget by month and second, 50 active", func(ctx context.Context, r *Row) error { return o.manyBudgets(ctx, r, month+short) }},
	} {
		if !strings.Contains(x.name, o.Only) {
			continue
		}
		row := Row{Part: "budgets", Name: x.name, Mode: ModeLeases}
		if err := x.measure(ctx, &row); err != nil {
			return fmt.Errorf("%s: %w", x.name, err)
		}
		row.Utilisation, row.LoadMean = percent(row.Admitted, row.Ideal), loadAverage()
		add(row)
	}
	return nil
}

// killedBudget kills and restarts a node, the leader and another node while the budget is spent.
func (o Options) killedBudget(ctx context.Context, row *Row) error {
	const limit, clients, nodes, length = 1000, 200, 3, 2 * time.Minute
	r, err := o.startBudgets(ctx, nodes, 1, fmt.Sprintf("month: {limit: %d, per: month}", limit))
	if err != nil {
		return err
	}
	defer r.close()
	load, end := context.WithTimeout(ctx, length)
	traffic := rig.Load{Schedule: rig.Rate(clients), MaxOpen: clients, Send: func(q rig.Request) rig.Response {
		delay := 1000 + 5*(q.Number%clients) // A response takes 1 to 2 s, so that the budget outlasts the faults.
		return rig.Response{Status: r.send(load, q.Number%nodes, 0, "/delay/"+strconv.Itoa(delay))}
	}}.Start(load)
	defer traffic.Stop()
	defer end()
	restart := func(i int) error {
		r.node(i).Kill()
		return r.node(i).Start()
	}
	for i, fault := range []func() error{
		func() error { return restart(0) },
		func() error {
			r.control.Kill()
			pause(ctx, 2*sec)
			return r.control.Start()
		},
		func() error { return restart(1) },
	} {
		rig.Poll(load, length, 5*time.Millisecond, func() bool { return r.arrived() >= []int{250, 450, 850}[i] })
		row.Note += fmt.Sprintf("kill at %d; ", r.arrived())
		if err := errors.Join(load.Err(), fault()); err != nil {
			return err
		}
	}
	for before := -1; before != r.arrived() && load.Err() == nil; pause(load, 5*sec) {
		before = r.arrived()
	}
	row.Nodes, row.Ideal, row.Admitted, row.Over = nodes, limit, r.arrived(), float64(max(r.arrived()-limit, 0))
	row.Note += fmt.Sprintf("%d reached the provider", row.Admitted)
	row.Targets = fmt.Sprintf("over 0, used >= %g %%", leastBudget)
	if percent(row.Admitted, limit) < leastBudget {
		row.miss("%d were used", row.Admitted)
	}
	return ctx.Err()
}

// manyBudgets compares 1,000 callers, of which 50 are active, with those 50 alone.
func (o Options) manyBudgets(ctx context.Context, row *Row, windows string) error {
	const nodes, active, callers, occasional = 10, 50, 1000, 100
	r, err := o.startBudgets(ctx, nodes, active, windows)
	if err != nil {
		return err
	}
	r.steady(ctx, new(Row), nodes, active, 5*sec)
	alone := r.steady(ctx, new(Row), nodes, active, 10*sec)
	r.close()

	if r, err = o.startBudgets(ctx, nodes, callers, windows); err != nil {
		return err
	}
	defer r.close()
	unserved := 0
	first := func(callers int) {
		for i := active; i < active+callers; i++ {
			begin := time.Now()
			if r.send(ctx, i%nodes, i, "/bytes/1") != http.StatusOK {
				unserved++
			}
			row.Slowest = max(row.Slowest, time.Since(begin).Seconds())
		}
	}
	first(occasional)
	r.steady(ctx, row, nodes, active, 65*sec) // until those are idle again
	size := r.steady(ctx, row, nodes, active, 10*sec)
	first(2 * occasional)
	row.Nodes, row.Ideal, row.Admitted = nodes, row.Offered+3*occasional, r.arrived()
	row.Note = fmt.Sprintf("the controller reads %.0f bytes a message, %.0f without idle callers; first requests: %d of %d served, the slowest in %.0f ms",
		size, alone, 3*occasional-unserved, 3*occasional, row.Slowest*1000)
	row.Targets = fmt.Sprintf("reports do not grow, controller <= %g core, all served", mostFleetCPU)
	if size == 0 || size > mostGrowth*alone {
		row.miss("reports grow")
	}
	if row.ControlCPU > mostFleetCPU {
		row.miss("%.2f core", row.ControlCPU)
	}
	if row.Admitted < row.Ideal {
		row.miss("%d were not served", row.Ideal-row.Admitted)
	}
	if first := r.refusal.Load(); first != nil {
		row.miss("the first refusal came %s", *first)
	}
	return ctx.Err()
}

// steady has each active caller send five requests a second, to all nodes in turn. It returns
// how many bytes the controller has read for each message.
func (r *budgetRun) steady(ctx context.Context, row *Row, nodes, active int, length time.Duration) float64 {
	rate := 5 * active
	before, read := r.usage(ctx), r.bytesRead()
	results := rig.Load{Schedule: rig.Rate(rate), Count: rate * int(length/sec), MaxOpen: active, Send: func(q rig.Request) rig.Response {
		caller, round := q.Number%active, q.Number/active
		return rig.Response{Status: r.send(ctx, (caller+round)%nodes, caller, "/bytes/1")}
	}}.Run(ctx)
	after := r.usage(ctx)
	row.Offered += len(results)
	row.Messages, row.ControlCPU = after.since(before)
	return (r.bytesRead() - read) / max(after.messages-before.messages, 1)
}

// bytesRead is by the controller's process so far; 0 where the system does not tell it.
func (r *budgetRun) bytesRead() float64 {
	used, _ := rig.ReadResources(r.control.PID())
	return float64(used.BytesRead)
}

func (r *Row) budgetLine() string {
	s := fmt.Sprintf("N=%-3d %s: over %.0f, used %.2f %%; %s", r.Nodes, r.Name, r.Over, r.Utilisation, r.Note)
	if r.ControlCPU > 0 {
		s += fmt.Sprintf("; %.0f msg/s, controller %.3f core", r.Messages, r.ControlCPU)
	}
	s += fmt.Sprintf("; load %.1f", r.LoadMean)
	if r.Missed != "" {
		s += "  MISSED: " + r.Missed
	}
	return s
}

func writeBudgets(b *strings.Builder, rows []Row) {
	for _, r := range rows {
		if r.Part == "budgets" || r.Part == "soak" {
			fmt.Fprintf(b, "\n%s (target: %s)\n", r.budgetLine(), r.Targets)
		}
	}
}
