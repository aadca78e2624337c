package accuracy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// These values are those of the shipped Compose and Kubernetes files.
const (
	shippedLostAfter = 20 * sec
	shippedGlobal    = "rate: 1000, burst: 2000"
	shippedMaxWait   = 5 * sec
)

// podCluster is a controller with pods behind a balancer, and a load for each plan.
type podCluster struct {
	planCluster
	event    podEvent
	length   time.Duration // of a measurement
	balancer balancer
	pods     []*rig.Server // those that get requests, the oldest first

	endLoads context.CancelFunc
	loads    sync.WaitGroup
	mu       sync.Mutex
	requests map[*planRun][]request

	from, to  time.Time // The requests that arrive in between are judged.
	saturated bool      // More than the rate is offered in that time.
	rows      map[*planRun]*Row
}

func startPodCluster(ctx context.Context, o Options, event podEvent) (*podCluster, error) {
	c := &podCluster{
		event:    event,
		length:   o.Plans.Length / 2,
		endLoads: func() {},
		requests: map[*planRun][]request{},
		rows:     map[*planRun]*Row{},
	}
	c.global = "{" + shippedGlobal + "}"
	if event.hold > 0 {
		c.global = fmt.Sprintf("{%s, hold: %v}", shippedGlobal, event.hold)
	}
	if !event.strict {
		c.lostAfter = shippedLostAfter
	}
	for _, p := range event.chosenPlans(o.Plans.Names) {
		run := &planRun{
			id: event.id, wait: shippedMaxWait, hold: event.hold > 0,
			plan:    p,
			nodes:   event.pods,
			options: PlanOptions{Hold: event.hold, Seed: o.Plans.Seed},
		}
		c.runs = append(c.runs, run)
		c.rows[run] = &Row{Part: "pods", ID: event.id, Name: event.name, Plan: p.name, Mode: ModeLeases, Nodes: event.pods}
	}
	err := c.start(ctx, o)
	if err == nil {
		err = c.addPods(ctx, event.pods)
	}
	if err != nil {
		c.stop()
		return nil, err
	}
	pause(ctx, planSettleTime)
	return c, nil
}

// addPods starts pods, and gives each one requests as soon as it is ready.
func (c *podCluster) addPods(ctx context.Context, count int) error {
	var started []*rig.Server
	for range count {
		pod, err := c.servers.AddPod()
		if err != nil {
			return err
		}
		started = append(started, pod)
	}
	for _, pod := range started {
		if err := c.serveWhenReady(ctx, pod); err != nil {
			return err
		}
	}
	return nil
}

func becomesReady(ctx context.Context, node *rig.Server, within time.Duration) bool {
	probe := rig.NewConnections(node.Addr, 1)
	defer probe.Close()
	ready := func() bool { return probe.Send(http.MethodGet, "/ready", "").Status == http.StatusOK }
	return rig.Poll(ctx, within, 100*time.Millisecond, ready)
}

func (c *podCluster) serveWhenReady(ctx context.Context, pod *rig.Server) error {
	if !becomesReady(ctx, pod, c.length+rig.Patience) {
		return errors.New(pod.Name + " does not become ready")
	}
	c.pods = append(c.pods, pod)
	c.balancer.add(pod)
	return nil
}

// endPods takes the oldest pods from the balancer and ends them all at once. The function that it
// returns waits for their end.
func (c *podCluster) endPods(count int, end func(*rig.Server) error) (wait func() error) {
	var ending sync.WaitGroup
	errs := make([]error, count)
	for i, pod := range c.pods[:count] {
		c.balancer.remove(pod)
		ending.Go(func() { errs[i] = end(pod) })
	}
	c.pods = c.pods[count:]
	return func() error {
		ending.Wait()
		return errors.Join(errs...)
	}
}

// offer replaces the load of each plan with that multiple of its rate.
func (c *podCluster) offer(ctx context.Context, demand float64) {
	c.endLoads()
	ctx, c.endLoads = context.WithCancel(ctx)
	for _, run := range c.runs {
		load := newLoad("uniform", demand*run.plan.short.rate(), time.Hour, run.seed()+uint64(demand*100))
		c.rows[run].Demand = demand
		c.loads.Go(func() {
			seen := drive(ctx, &c.balancer, load, run.request())
			c.mu.Lock()
			defer c.mu.Unlock()
			c.requests[run] = append(c.requests[run], seen.requests...)
		})
	}
}

// finishLoads sends no more requests, and waits for all responses.
func (c *podCluster) finishLoads() {
	c.endLoads()
	c.loads.Wait()
}

// measure judges the load that is being offered, from now on.
func (c *podCluster) measure(ctx context.Context) {
	c.from = time.Now()
	pause(ctx, c.length)
	c.to = time.Now()
	c.finishLoads()
}

// measureFullRate offers twice the rate from that moment on.
func (c *podCluster) measureFullRate(ctx context.Context, from time.Time) {
	pause(ctx, time.Until(from))
	c.saturated = true
	c.offer(ctx, 2)
	c.measure(ctx)
}

// judge completes the row of a plan. The ideal window starts from what the cluster has really served,
// so that it neither gains nor loses by the requests that were refused before the measurement.
func (c *podCluster) judge(run *planRun) Row {
	row := c.rows[run]
	from := c.from.UnixNano()
	requests := slices.DeleteFunc(c.requests[run], func(r request) bool {
		return r.at < from && r.status != http.StatusOK
	})
	slices.SortFunc(requests, func(a, b request) int { return cmp.Compare(a.at, b.at) })
	for _, r := range requests {
		if r.at < from {
			continue
		}
		row.Offered++
		row.Slowest = max(row.Slowest, r.took.Seconds())
		if r.status == http.StatusOK {
			row.Admitted++
		}
	}
	row.Seconds = c.to.Sub(c.from).Seconds()
	row.Ideal = run.plan.short.served(requests, run.wait, from)
	if c.saturated && run.plan.short.shape == config.ShapeBucket {
		// The rate is judged, because a share that changes hands has to earn its burst again.
		row.Ideal = min(row.Ideal, int(run.plan.short.rate()*(row.Seconds+run.wait.Seconds())))
	}
	row.Utilisation = percent(row.Admitted, row.Ideal)
	row.Over = run.over(true)
	row.OverArrival = run.over(false)
	row.LoadMean = loadAverage()
	c.event.promise(row, run.plan)
	return *row
}
