package efficiency

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	sizingRate   = 3 // paid requests a second, which keep all nodes reporting at the full rate
	sizingWarmUp = 10 * time.Second
	sizingLength = 15 * time.Second
)

// sizingConfig has the three shipped providers, each with a plan.
const sizingConfig = `providers:
  alchemy: {preset: alchemy-payg, upstream: %[1]q, auth: {type: none}}
  coingecko: {preset: coingecko-analyst, upstream: %[1]q, auth: {type: none}, websocket: {upstream: "wss://127.0.0.1:1"}}
  zerion: {preset: zerion-developer, upstream: %[1]q, auth: {type: none}}
`

// fleetCost is the use of resources by a controller, and by its average node.
type fleetCost struct {
	percent, megabytes, gigabytesADay float64
	nodePercent, nodeMegabytes        float64
	failed                            int // requests
}

func (c fleetCost) String() string {
	return fmt.Sprintf("%.1f %% of a core, %.0f MB, writes of %.1f GB a day; each node %.2f %% and %.0f MB; %d requests failed",
		c.percent, c.megabytes, c.gigabytesADay, c.nodePercent, c.nodeMegabytes, c.failed)
}

// sizing measures fleets of real nodes under light traffic. The last release runs afterwards, because two
// large fleets would saturate a small machine.
func (e *Efficiency) sizing(ctx context.Context) error {
	release, err := e.releaseBin(lastRelease, "sizing")
	if release == "" {
		return err
	}
	for _, nodes := range []int{10, 30, 100} {
		own, err := e.measureFleet(ctx, e.Bin, nodes)
		if err != nil {
			return err
		}
		old, err := e.measureFleet(ctx, release, nodes)
		if err != nil {
			return err
		}
		name := fmt.Sprintf("sizing: CPU of the controller with %d nodes, against %s", nodes, lastRelease)
		e.timing(name, own.percent/old.percent, maxGrowth, "%v. The release: %v", own, old)
	}
	return nil
}

func (e *Efficiency) measureFleet(ctx context.Context, bin string, nodes int) (fleetCost, error) {
	r, err := e.startTestbed(ctx, steadyProvider(0, nil), func(ctx context.Context, r *testbed) error {
		return r.startCluster(ctx, bin, nodes, fmt.Appendf(nil, sizingConfig, r.upstream), "/alchemy/")
	})
	if err != nil {
		return fleetCost{}, err
	}
	defer r.stop()
	var urls []string
	for _, url := range r.urls {
		node := strings.TrimSuffix(url, "/alchemy/")
		urls = append(urls, url, node+"/coingecko/", node+"/zerion/")
	}
	r.urls = urls
	send := func(length time.Duration) (failed int) {
		return r.fire(ctx, sizingRate*int(length/time.Second), nodes, time.Second/sizingRate, r.unique).failed
	}
	send(sizingWarmUp)
	began := time.Now()
	before, errBefore := r.resourcesOfEach()
	failed := send(sizingLength)
	elapsed := float64(time.Since(began))
	after, errAfter := r.resourcesOfEach()
	if err := cmp.Or(ctx.Err(), errBefore, errAfter); err != nil {
		return fleetCost{}, err
	}
	percent := func(i int) float64 { return 100 * float64(after[i].CPU-before[i].CPU) / elapsed }
	cost := fleetCost{
		failed:        failed,
		percent:       percent(0),
		megabytes:     float64(after[0].Resident) / 1e6,
		gigabytesADay: float64(after[0].DiskWrites-before[0].DiskWrites) / 1e9 * float64(24*time.Hour) / elapsed,
	}
	for i := 1; i <= nodes; i++ {
		cost.nodePercent += percent(i) / float64(nodes)
		cost.nodeMegabytes += float64(after[i].Resident) / 1e6 / float64(nodes)
	}
	return cost, nil
}

// resourcesOfEach has those of the controller first, and then those of the nodes.
func (r *testbed) resourcesOfEach() (all []rig.Resources, err error) {
	for _, p := range r.processes {
		used, err := rig.ReadResources(p.PID())
		if err != nil {
			return nil, err
		}
		all = append(all, used)
	}
	return all, nil
}
