package efficiency

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	budgetCallers   = 1000
	unusedProviders = 299
	controllerNodes = 3
	controllerRate  = 50
	// controllerRuns gives a median, because single ratios vary by a tenth.
	controllerRuns = 3
	// controllerLength ends before the first budget has been unused for a minute.
	controllerLength = 8 * time.Second
	// maxControllerCPU bounds the controller's CPU time, as a part of that of controllerBaseline.
	maxControllerCPU = 0.4
	// controllerBaseline is 0.6.0, the last release whose reports name all unused limits.
	controllerBaseline = "f67d8f16"
)

const controllerConfig = `rate_limit: {per_ip: {rate: 10000, burst: 10000}, global: {rate: 10000, burst: 10000}}
plans:
  metered: {windows: {second: {limit: 10k, per: 1s, shape: bucket}, month: {limit: 10M, per: month}}}
providers:
  eth: {upstream: %q, auth: {type: none}, plan: metered}
`

func callerToken(caller int) string { return fmt.Sprintf("efficiency-caller-token-%04d", caller) }

// budgets measures the controller after each caller has used its budget at each node.
func (e *Efficiency) budgets(ctx context.Context) error {
	var callers strings.Builder
	callers.WriteString("proxy: {unknown_callers: allow}\ncallers:\n")
	for i := range budgetCallers {
		fmt.Fprintf(&callers, "  c%d: {tokens: [{sha256: \"%x\"}], budgets: {eth: {month: {limit: 100k, per: month}}}}\n", i, sha256.Sum256([]byte(callerToken(i))))
	}
	return e.controllerCPU(ctx, "budgets: CPU of the controller with 1,000 recently used budgets", budgetCallers, func(string) string { return callers.String() })
}

// providers measures the controller while one of 300 providers is in use.
func (e *Efficiency) providers(ctx context.Context) error {
	return e.controllerCPU(ctx, "providers: CPU of the controller with 300 providers, one in use", 0, func(upstream string) string {
		var providers strings.Builder
		for i := range unusedProviders {
			fmt.Fprintf(&providers, "  p%d: {upstream: %q, auth: {type: none}, plan: metered}\n", i, upstream)
		}
		return providers.String()
	})
}

// controllerCPU compares this build with controllerBaseline. The clusters run one after the other,
// because two of them would saturate a small machine. more continues controllerConfig.
func (e *Efficiency) controllerCPU(ctx context.Context, name string, callers int, more func(upstream string) string) error {
	release, err := e.releaseBin(controllerBaseline, name)
	if release == "" {
		return err
	}
	percents := make(comparison, controllerRuns)
	for run := range percents {
		for _, bin := range []string{e.Bin, release} {
			r, err := e.startTestbed(ctx, steadyProvider(0, nil), func(ctx context.Context, r *testbed) error {
				config := fmt.Sprintf(controllerConfig, r.upstream) + more(r.upstream)
				return r.startCluster(ctx, bin, controllerNodes, []byte(config), "/eth/")
			})
			if err != nil {
				return err
			}
			cores, err := r.controllerCores(ctx, callers)
			r.stop()
			if err != nil {
				return err
			}
			percents[run] = append(percents[run], 100*cores)
		}
	}
	e.timing(name+", against "+controllerBaseline, middle(percents.ratios(releaseColumn)), maxControllerCPU, "%s", percents.note("% of a core"))
	return nil
}

// controllerCores lets each caller use each node. It then measures the controller while only the
// first caller sends requests.
func (r *testbed) controllerCores(ctx context.Context, callers int) (float64, error) {
	run := func(perSecond, count, callers int) rig.Results {
		return rig.Load{Schedule: rig.Rate(perSecond), Count: count, MaxOpen: 48, Send: func(q rig.Request) rig.Response {
			return r.sendAs(ctx, q.Number, callers)
		}}.Run(ctx)
	}
	// First uses wait for the disk, and a slow one has some refused. They count as use all the same.
	if callers > 0 {
		run(1000, callers*controllerNodes, callers)
	}
	run(controllerRate, 5*controllerRate, min(callers, 1))
	controller, began := r.processes[0].PID(), time.Now()
	before, errBefore := rig.ReadResources(controller)
	results := run(controllerRate, controllerRate*int(controllerLength/time.Second), min(callers, 1))
	after, errAfter := rig.ReadResources(controller)
	if failed := results.Without(http.StatusOK); len(failed) > 0 {
		return 0, cmp.Or(failed[0].Err, fmt.Errorf("%d requests failed, the first with status %d", len(failed), failed[0].Status))
	}
	return float64(after.CPU-before.CPU) / float64(time.Since(began)), cmp.Or(ctx.Err(), errBefore, errAfter)
}

// sendAs sends the request with that number to the next node, as the next of so many callers.
func (r *testbed) sendAs(ctx context.Context, number, callers int) rig.Response {
	body := strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"eth_blockNumber","params":[]}`)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.urls[number%len(r.urls)], body)
	if err != nil {
		return rig.Response{Err: err}
	}
	if callers > 0 {
		req.Header.Set("X-Proxy-Token", callerToken(number/len(r.urls)%callers))
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return rig.Response{Err: err}
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return rig.Response{Status: resp.StatusCode, Err: cmp.Or(err, resp.Body.Close())}
}
