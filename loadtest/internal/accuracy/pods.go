package accuracy

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

// podEvent is a row of the part "pods": something that happens to a cluster whose nodes keep neither
// id nor disk, as in the shipped Compose and Kubernetes files.
type podEvent struct {
	id, name  string
	pods      int
	plans     []string      // nil = all shipped plans
	strict    bool          // The configuration has no lost_after.
	hold      time.Duration // of all limits; 0 = the default
	play      script
	least     float64 // % of the ideal; 0 = nothing may be served
	lostShare float64 // of a pod that is given up and still serves
}

const cutOffEvent = "cut-off"

func podEvents() []podEvent {
	etherscan := []string{"etherscan-free"}
	events := []podEvent{
		{id: "rollout", name: "rollout while the controller is down", pods: 3, play: rollout, least: 95},
		{id: "drain", name: "controller and one pod drained, from 5 s after a leader that returns in time", pods: 3, play: stopWithController(1, shortOutage, 5*sec), least: 95},
		{id: "drain-late", name: "controller and one pod drained, from 30 s after a late leader", pods: 3, play: stopWithController(1, longOutage, 30*sec), least: 95},
		{id: "stop", name: "all stopped, from 5 s after a leader that returns in time", pods: 3, play: stopWithController(3, shortOutage, 5*sec), least: 95},
		{id: "stop-late", name: "all stopped, from 30 s after a late leader", pods: 3, play: stopWithController(3, longOutage, 30*sec), least: 95},
		{id: "vanish-1", name: "1 pod vanishes, from second 30 on", pods: 3, play: vanish(1), least: 95},
		{id: "vanish-3", name: "3 pods vanish, from second 30 on", pods: 3, play: vanish(3), least: 95},
		{id: "vanish-15", name: "15 pods vanish, from second 30 on", pods: 15, play: vanish(15), least: 95},
		{id: "restore", name: "backup restored, from 20 s after the leader", pods: 3, hold: shortHold, play: restore, least: 95},
		{id: "silent", name: "one pod lost and replaced, without lost_after", pods: 3, plans: etherscan, strict: true, play: silentPod, least: 95 * 2.0 / 3},
		{id: "one-pod", name: "controller down, and one pod has all the traffic", pods: 3, plans: []string{"zerion-developer", "alchemy-free"}, play: onePodHasAll, least: 90},
		{id: "hold", name: "controller down for longer than hold", pods: 3, hold: shortHold, play: outlastHold, least: 95},
		{id: "hold-strict", name: "controller down for longer than hold, without lost_after", pods: 3, hold: shortHold, strict: true, play: outlastHold},
		// Under an even load, one of three pods has four of ten requests at most.
		{id: cutOffEvent, name: "a third pod is cut off and still serves, from second 30 on", pods: 2, play: cutOff, least: 95, lostShare: 0.4},
	}
	for _, pods := range []int{1, 2, 3, 4, 6, 10} {
		event := podEvent{id: fmt.Sprint("steady-", pods), name: "nothing fails, 4/s offered", pods: pods, plans: etherscan, play: nothingFails, least: 95}
		if pods > 3 {
			event.least = 88
		}
		events = append(events, event)
	}
	return events
}

// chosenPlans are the event's plans that are among the names. No names stand for all.
func (e podEvent) chosenPlans(names []string) []*plan {
	leavesOut := func(list []string, p *plan) bool { return len(list) > 0 && !slices.Contains(list, p.name) }
	return slices.DeleteFunc(slices.Clone(shippedPlans), func(p *plan) bool {
		return leavesOut(e.plans, p) || leavesOut(names, p)
	})
}

// promise holds a row against the event's targets.
func (e podEvent) promise(row *Row, p *plan) {
	// A provider's bucket adds up the excess, from when the pod is given up to the last response.
	exceeding := row.Seconds + (30*sec - shippedLostAfter + shippedMaxWait).Seconds()
	bound := math.Floor(e.lostShare * (p.short.limit + p.short.rate()*exceeding))
	over := "over 0"
	if bound > 0 {
		over = fmt.Sprintf("over <= %g", bound)
	}
	if bound > 0 && row.Over > bound {
		row.miss("over by %.2f", row.Over)
	}
	served := fmt.Sprintf(">= %.0f %% of the ideal", e.least)
	switch {
	case row.Offered == 0:
		row.miss("no request arrived in that time; measure for longer")
	case e.least == 0:
		served = "nothing served"
		if row.Admitted > 0 {
			row.miss("%d served", row.Admitted)
		}
	case row.Utilisation < e.least:
		row.miss("%.1f %%", row.Utilisation)
	}
	if row.Slowest > (shippedMaxWait + waitSlack).Seconds() {
		row.miss("a response after %.2f s", row.Slowest)
	}
	row.Targets = over + ", " + served + row.Targets
}

// podClustersAtOnce is what two cores carry without delaying the requests.
const podClustersAtOnce = 7

// pods plays each event on a cluster of its own.
func (o Options) pods(ctx context.Context, add func(Row)) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	events := slices.DeleteFunc(podEvents(), func(e podEvent) bool {
		return !strings.Contains(e.id+" "+e.name, o.Only) || len(e.chosenPlans(o.Plans.Names)) == 0
	})
	rows := make([][]Row, len(events))
	places := make(chan struct{}, podClustersAtOnce)
	var running sync.WaitGroup
	for i, event := range events {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			var err error
			rows[i], err = o.playPodEvent(ctx, event)
			if err != nil {
				fail(fmt.Errorf("pods, %s: %w", event.id, err))
			}
		})
	}
	running.Wait()
	for _, row := range slices.Concat(rows...) {
		add(row)
	}
	return context.Cause(ctx)
}

func (o Options) playPodEvent(ctx context.Context, event podEvent) (rows []Row, err error) {
	c, err := startPodCluster(ctx, o, event)
	if err != nil {
		return nil, err
	}
	defer c.stop()
	defer c.balancer.close()
	defer c.finishLoads()
	if err := event.play(ctx, c); err != nil {
		return nil, err
	}
	for _, run := range c.runs {
		rows = append(rows, c.judge(run))
	}
	return rows, ctx.Err()
}
