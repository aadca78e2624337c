package order

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// A trial is a provider with its upstreams, and a script for its callers.
type trial struct {
	callers
	t         *testing.T
	upstreams []*upstream
	first     *upstream
	spare     *upstream
	turn      int

	config string // the provider in YAML
	script func()
}

// A grid is trials that run at the same time on one cluster.
type grid struct {
	t        *testing.T
	nodes    int
	start    time.Time
	hasCache bool
	trials   []*trial
	clients  int
}

// onOneAndThree plays the trials that fill adds to a grid.
func onOneAndThree(t *testing.T, fill func(g *grid)) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			g := &grid{t: t, nodes: nodes, start: time.Now().Add(5 * time.Second)}
			fill(g)
			g.play()
		})
	}
}

// add adds a trial with these settings of the provider, and the lags of its two upstreams.
func (g *grid) add(name, settings string, blockTime, firstLag, spareLag time.Duration) *trial {
	tr := g.newTrial(name, blockTime, firstLag, spareLag)
	tr.config = provider(settings, tr.upstreams)
	g.trials = append(g.trials, tr)
	return tr
}

func (g *grid) newTrial(name string, blockTime, firstLag, spareLag time.Duration) *trial {
	tr := &trial{t: g.t}
	name = fmt.Sprintf("%s, blocks of %v, lags of %v and %v", name, blockTime, firstLag, spareLag)
	tr.chain, tr.client = newChain(name, g.start, blockTime), newClient(g.t, g.clients)
	g.clients++
	tr.upstreams = newUpstreams(g.t, tr.chain, firstLag, spareLag)
	tr.first, tr.spare = tr.upstreams[0], tr.upstreams[1]
	return tr
}

func (g *grid) play() {
	yaml := "providers:\n"
	for i, tr := range g.trials {
		yaml += fmt.Sprintf("  p%d: %s\n", i, tr.config)
	}
	if g.hasCache {
		yaml += "proxy: {cache_size: 1MiB}\n"
	}
	cluster := startCluster(g.t, g.nodes, yaml)
	time.Sleep(time.Until(g.start)) // virtual
	e2e.Together(len(g.trials), func(i int) {
		g.trials[i].urls = cluster.URLs(fmt.Sprint("/p", i))
		g.trials[i].script()
	})
}

// next is the route to the next node.
func (tr *trial) next() route {
	tr.turn++
	return tr.inTurn(tr.turn - 1)
}

// repeat makes a call n times, with a pause after each response, and returns the figures of these calls.
func (tr *trial) repeat(n int, pause time.Duration, c call) figures {
	before := tr.all.figures
	for range n {
		tr.ask(tr.next(), c)
		time.Sleep(pause) // virtual
	}
	return figures{sent: n, served: tr.all.served - before.served, back: tr.all.back - before.back}
}

func (tr *trial) wantOrder() {
	tr.t.Helper()
	tr.all.wantOrder(tr.t, tr.chain.name)
}

func (tr *trial) wantAllServed(when string, f figures) {
	tr.t.Helper()
	f.wantServed(tr.t, tr.chain.name+", "+when, 100)
}

func (tr *trial) errorf(format string, args ...any) {
	tr.t.Helper()
	tr.t.Errorf("%s: %s", tr.chain.name, fmt.Sprintf(format, args...))
}
