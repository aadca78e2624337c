package efficiency

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"sync"
	"time"

	"apiproxy.internal/loadtest/internal/libraries"
	"apiproxy.internal/loadtest/internal/rig"
)

const watchingPrograms = 8

// watchRun is programs that watch blocks through a cluster with one of Alchemy's presets.
type watchRun struct {
	preset    string
	libraries []libraries.Library // The programs take them in turn.

	units int64
	err   error // also for a wrong or outdated result
}

// watchers compares mixed libraries with one, and chain: evm with its absence.
func (e *Efficiency) watchers(ctx context.Context) error {
	type comparison struct{ one, mixed, plain watchRun }
	ethers := []libraries.Library{libraries.Ethers}
	all := make([]comparison, len(e.Nodes))
	var running sync.WaitGroup
	for i, nodes := range e.Nodes {
		c := &all[i]
		c.one = watchRun{preset: "alchemy-free", libraries: ethers}
		c.mixed = watchRun{preset: "alchemy-free", libraries: libraries.All}
		c.plain = watchRun{preset: "alchemy, jsonrpc: {chain: none, network_by_url: false}", libraries: ethers}
		for _, w := range []*watchRun{&c.one, &c.mixed, &c.plain} {
			running.Go(func() { w.err = e.watch(ctx, w, nodes) })
		}
	}
	running.Wait()
	for i, c := range all {
		if err := errors.Join(c.one.err, c.mixed.err, c.plain.err); err != nil {
			return err
		}
		name := fmt.Sprintf("watchers, nodes=%d: ", e.Nodes[i])
		e.row(name+"units of mixed libraries against ethers alone", float64(c.mixed.units)/float64(c.one.units), 1.1, "%d against %d", c.mixed.units, c.one.units)
		e.row(name+"units with chain: evm against without", float64(c.one.units)/float64(c.plain.units), 1.1, "%d against %d", c.one.units, c.plain.units)
	}
	return nil
}

func (e *Efficiency) watch(ctx context.Context, w *watchRun, nodes int) error {
	p := steadyProvider(0, takes(40*time.Millisecond))
	r, err := e.startTestbedWith(ctx, p, e.ours(nodes, "", "preset: "+w.preset), (*httptest.Server).Start)
	if err != nil {
		return err
	}
	defer r.stop()
	begin := p.Chain.Time(p.Chain.Head(time.Now()) + 1)
	ctx, cancel := context.WithDeadline(ctx, begin.Add(e.Length+time.Minute))
	defer cancel()
	before := p.Units.Load()
	failures := make([]error, watchingPrograms)
	var running sync.WaitGroup
	for i := range watchingPrograms {
		program := &libraries.Program{Library: w.libraries[i%len(w.libraries)], URL: r.urls[i%len(r.urls)], Chain: p.Chain}
		running.Go(func() {
			for at := time.Duration(i) * programGap; at < e.Length && failures[i] == nil; at += watchingPrograms * programGap {
				rig.Sleep(ctx, time.Until(begin.Add(at)))
				failures[i] = program.Poll(ctx)
			}
		})
	}
	running.Wait()
	w.units = p.Units.Load() - before
	return errors.Join(failures...)
}

// programGap spreads the programs evenly. A library's interval begins after the last response, which adds
// a little. Without that, requests would arrive just as results expire, and chance would decide the bill.
const programGap = (libraries.PollingInterval + 160*time.Millisecond) / watchingPrograms
