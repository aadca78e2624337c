package efficiency

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	// idleClusters is how many clusters of each build are averaged, because equal ones differ by chance.
	idleClusters = 4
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
	fronts := []front{e.idleFront(e.Bin)}
	if release != "" {
		fronts = append(fronts, e.idleFront(release))
	}
	all, err := e.startSideBySide(ctx, slices.Repeat(fronts, idleClusters))
	if err != nil {
		return err
	}
	defer all.stop()
	rig.Sleep(ctx, 10*time.Second)
	all[0].provider.Units.Store(0)
	before, errBefore := all.resources()
	rig.Sleep(ctx, idleLength)
	after, errAfter := all.resources()
	if err := cmp.Or(errBefore, errAfter, ctx.Err()); err != nil {
		return err
	}
	e.row("idle: units", float64(all[0].provider.Units.Load()), 0, "over %v", idleLength)
	if release == "" {
		return nil
	}
	percent := make([]float64, len(fronts))
	for i := range all {
		percent[i%len(fronts)] += 100 * float64(after[i].CPU-before[i].CPU) / float64(idleClusters*idleLength)
	}
	e.timing("idle: CPU of three nodes and a controller, against "+lastRelease, percent[0]/percent[1], maxGrowth,
		"%.2f %% of a core against %.2f %%", percent[0], percent[1])
	return nil
}

// idleFront starts a cluster from new copies of the programs in bin, so that both builds are cached alike.
// A program's idle CPU can differ from that of its own copy by more than maxGrowth.
func (e *Efficiency) idleFront(bin string) front {
	return func(ctx context.Context, r *testbed) error {
		copies, err := os.MkdirTemp(r.dir, "bin-")
		if err != nil {
			return err
		}
		for _, name := range []string{"dataplane", "controlplane"} {
			program, err := os.ReadFile(filepath.Join(bin, name))
			if err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(copies, name), program, 0o700); err != nil {
				return err
			}
		}
		return clusterFront(copies, 3, "", e.chainSetting())(ctx, r)
	}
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
