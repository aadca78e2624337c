package accuracy

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

const soakConfig = `rate_limit: {global: {rate: 1000, burst: 2000}}
proxy: {unknown_callers: refuse, cache_size: 4MiB, shared_cache_size: 4MiB}
plans:
  metered:
    windows: {second: {limit: 100, per: 1s, shape: rolling}, month: {limit: 100M, per: month}}
    pushed: {per_message: 1}
providers:
  api: {upstream: "http://%s/zerion", plan: metered, max_wait: 20s, auth: {type: basic, username_env: ZERION_API_KEY}}
  feed: {upstream: %q, plan: metered, max_wait: 20s, websocket: {max_connections: 90}}
callers:
  web: {priority: high, tokens: [{sha256: %q}], budgets: {api: {month: {limit: 5M, per: month}}, feed: {month: {limit: 5M, per: month}}}}
  batch: {priority: low, tokens: [{sha256: %q}], budgets: {api: {day: {limit: 5M, per: day}}}}
`

const (
	soakNodes, soakSockets, soakKills = 3, 30, 5
	// The last third of a soak may need this much more than the middle one.
	mostMemoryGrowth, mostDescriptorGrowth = 1.15, 30
)

// soakRun counts what callers do and what fails.
type soakRun struct {
	budgetRun
	offered, failed atomic.Int64
	loads           []*rig.Traffic
}

// soak runs plans, callers, waiting and sockets for a time, in each sixth of which the controller
// is killed and unavailable for five seconds.
func (o Options) soak(ctx context.Context) (Row, error) {
	row := Row{Part: "soak", Name: "plans, callers, waiting and sockets; the controller is killed five times", Mode: ModeLeases, Nodes: soakNodes}
	r := &soakRun{server: fakeprovider.New(fakeprovider.Options{}), client: &http.Client{Timeout: 30 * sec, Transport: &http.Transport{MaxIdleConnsPerHost: 200}}}
	feed := new(sockets.Provider)
	upstream := httptest.NewServer(feed)
	defer upstream.Close()
	defer r.close()
	err := r.server.Start("127.0.0.1:0")
	if err == nil {
		text := fmt.Sprintf(soakConfig, r.server.Addr(), upstream.URL, config.HashedToken("", budgetToken(0)).SHA256, config.HashedToken("", budgetToken(1)).SHA256)
		r.cluster, err = startCluster(ctx, settings{bin: o.Bin, dir: o.Dir, size: soakNodes, text: text})
	}
	if err != nil {
		return row, err
	}
	pause(ctx, planSettleTime)
	load, end := context.WithCancel(ctx)
	defer r.stopLoads()
	defer end()
	r.every(load, sec/20, 1, func(i int) { r.get(ctx, i, 0) })
	r.every(load, 5*sec, 200, func(i int) { r.get(ctx, i, 1) })
	r.every(load, sec, 1, func(i int) { r.socket(load, i) })
	r.every(load, sec/5, 1, func(int) { feed.Push([]byte("pushed")) })
	var memory, descriptors [3]float64 // the most of any node, in each third
	for part := range soakKills + 1 {
		if part > 0 {
			r.control.Kill()
			pause(ctx, 5*sec)
			if err := r.control.Start(); err != nil {
				return row, fmt.Errorf("the controller does not start again: %w", err)
			}
		}
		for until := time.Now().Add(o.Soak/(soakKills+1) - 5*sec); time.Now().Before(until) && ctx.Err() == nil; pause(ctx, sec) {
			for i := range soakNodes {
				used, _ := rig.ReadResources(r.node(i).PID()) // a node that has ended fails its requests
				memory[part/2] = max(memory[part/2], float64(used.Resident)/1e6)
				descriptors[part/2] = max(descriptors[part/2], float64(used.Descriptors))
			}
		}
		fmt.Fprintf(o.Progress, "soak: %d of %d failed; %.0f MB, %.0f descriptors\n", r.failed.Load(), r.offered.Load(), memory, descriptors)
	}
	end()
	r.stopLoads()
	row.Offered, row.Ideal, row.Admitted, row.Seconds = int(r.offered.Load()), int(r.offered.Load()), int(r.offered.Load()-r.failed.Load()), o.Soak.Seconds()
	row.Utilisation, row.LoadMean, row.Targets = percent(row.Admitted, row.Ideal), loadAverage(), "none fails, flat memory and descriptors"
	row.Note = fmt.Sprintf("a node's peak in each third: %.0f MB, %.0f descriptors", memory, descriptors)
	if first := r.refusal.Load(); r.failed.Load() > 0 && first != nil {
		row.miss("%d failed, the first %s", r.failed.Load(), *first)
	}
	if memory[2] > mostMemoryGrowth*memory[1] || descriptors[2] > descriptors[1]+mostDescriptorGrowth {
		row.miss("memory or descriptors grow")
	}
	return row, ctx.Err()
}

// every starts so many calls at each interval, until ctx ends.
func (r *soakRun) every(ctx context.Context, interval time.Duration, calls int, do func(i int)) {
	r.loads = append(r.loads, rig.Load{Schedule: rig.Every(interval, calls), Send: func(q rig.Request) rig.Response {
		do(q.Number)
		return rig.Response{} // A socket counts twice, so the calls count for themselves.
	}}.Start(ctx))
}

func (r *soakRun) stopLoads() {
	for _, load := range r.loads {
		load.Stop()
	}
}

func (r *soakRun) count(err error) {
	r.offered.Add(1)
	if err != nil {
		r.failed.Add(1)
		r.refusal.CompareAndSwap(nil, new(err.Error()))
	}
}

func (r *soakRun) get(ctx context.Context, i, caller int) {
	var err error
	if status := r.send(ctx, i%soakNodes, caller, fmt.Sprintf("/bytes/500?n=%d.%d", caller, i)); status != http.StatusOK {
		err = fmt.Errorf("got status %d", status)
	}
	r.count(err)
}

// socket reads pushed messages until as many sockets have been opened after it as are kept open.
func (r *soakRun) socket(ctx context.Context, i int) {
	url := "ws://" + r.node(i%soakNodes).Addr + "/feed/?proxy_token=" + budgetToken(0)
	c, resp, err := websocket.DefaultDialer.DialContext(context.WithoutCancel(ctx), url, nil)
	if resp != nil {
		_ = resp.Body.Close()
	}
	r.count(err)
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	for until := time.Now().Add(soakSockets * sec); err == nil && time.Now().Before(until); {
		_ = c.SetReadDeadline(time.Now().Add(10 * sec))
		_, _, err = c.ReadMessage()
		if ctx.Err() != nil {
			return
		}
	}
	r.count(err)
}
