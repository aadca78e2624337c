package efficiency

import (
	"cmp"
	"context"
	"os"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	// Equal clusters differ by chance, so each build has idleClusters new ones in each of idleRounds.
	idleClusters = 4
	idleRounds   = 6
	idleLength   = 30 * time.Second
)

// idle watches clusters whose last call was at least ten seconds ago. Those of the last release run
// at the same time, so that other work on the machine affects both builds alike.
func (e *Efficiency) idle(ctx context.Context) error {
	if err := e.memoryAtRest(ctx); err != nil {
		return err
	}
	release, err := e.releaseBin(lastRelease, "idle: CPU")
	if err != nil {
		return err
	}
	fronts := []front{e.ours(3, "", e.chainSetting())}
	if release != "" {
		fronts = append(fronts, clusterFront(release, 3, "", e.chainSetting()))
	}
	var units int64
	percent := make([]float64, len(fronts))
	for round := range idleRounds {
		// The builds take turns to start first, so that neither has the older clusters.
		first := round % len(fronts)
		used, err := e.idleRound(ctx, slices.Repeat(slices.Concat(fronts[first:], fronts[:first]), idleClusters))
		if err != nil {
			return err
		}
		for i, u := range used {
			build := (first + i) % len(fronts)
			percent[build] += 100 * float64(u.cpu) / float64(idleRounds*idleClusters*idleLength)
			if build == 0 {
				units += u.units
			}
		}
	}
	e.row("idle: units", float64(units), 0, "over %v", idleLength)
	if release == "" {
		return nil
	}
	e.timing("idle: CPU of three nodes and a controller, against "+lastRelease, percent[0]/percent[1], maxGrowth,
		"%.2f %% of a core against %.2f %%", percent[0], percent[1])
	return nil
}

// idleUsage is the cost of one cluster in idleLength.
type idleUsage struct {
	cpu   time.Duration
	units int64
}

// idleRound starts a cluster for each front, and measures them together.
func (e *Efficiency) idleRound(ctx context.Context, fronts []front) ([]idleUsage, error) {
	all, err := e.startSideBySide(ctx, fronts)
	if err != nil {
		return nil, err
	}
	defer all.stop()
	rig.Sleep(ctx, 10*time.Second)
	for _, r := range all {
		r.provider.Units.Store(0)
	}
	before, errBefore := all.resources()
	rig.Sleep(ctx, idleLength)
	after, errAfter := all.resources()
	if err := cmp.Or(errBefore, errAfter, ctx.Err()); err != nil {
		return nil, err
	}
	used := make([]idleUsage, len(all))
	for i, r := range all {
		used[i] = idleUsage{cpu: after[i].CPU - before[i].CPU, units: r.provider.Units.Load()}
	}
	return used, nil
}

// memoryAtRest bounds only anonymous memory, because the program's resident pages depend on the page cache.
func (e *Efficiency) memoryAtRest(ctx context.Context) error {
	const config = `
rate_limit: {per_ip: {rate: 1/h, burst: 10000}}
providers: {up: {upstream: "http://127.0.0.1:1"}}
`
	dir, err := os.MkdirTemp("", "efficiency-")
	if err != nil {
		return err
	}
	r := &testbed{dir: dir, cleanup: []func(){func() { _ = os.RemoveAll(dir) }}}
	defer r.stop()
	if err := r.startCluster(ctx, e.Bin, 0, []byte(config), ""); err != nil {
		return err
	}
	used, err := r.resources()
	e.timing("idle: MB of a node at rest", float64(used.Anonymous)/1e6, 3.5, "anonymous memory")
	return err
}
