package sim

import (
	"fmt"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// plan is a run on three nodes in one network with a window of one second.
func plan(limit int64, shape string) Config {
	c := Base()
	c.Nodes, c.DelayMin, c.DelayMax, c.Length = 3, ms/10, ms, max(600*second/limit, 5*second)
	c.Window = &Window{Limit: limit, Per: second, Shape: shape, Costs: []int64{1}}
	return c
}

func eachShape(t *testing.T, limits []int64, test func(t *testing.T, c Config)) {
	t.Helper()
	skipUnderRace(t)
	for _, shape := range []string{config.ShapeRolling, config.ShapeBucket} {
		for _, limit := range limits {
			t.Run(fmt.Sprint(shape, " ", limit), func(t *testing.T) { test(t, plan(limit, shape)) })
		}
	}
}

func TestWindowsServeWhatOneCentralWindowDoes(t *testing.T) {
	eachShape(t, []int64{3, 10, 100}, func(t *testing.T, c Config) {
		for _, load := range []string{"uniform", "one"} {
			for _, demand := range []float64{0.5, 2} {
				c.Load, c.Demand = load, demand
				if r := Run(c); r.First != "" || r.Utilisation < 95 {
					t.Errorf("%s, %gx: %.1f %% of the ideal; %s", load, demand, r.Utilisation, r.First)
				}
			}
		}
	})
}

func TestWindowsServeWithoutALeader(t *testing.T) {
	eachShape(t, []int64{3, 10}, func(t *testing.T, c Config) {
		c.Demand, c.MaxWait = 0.5, 5*second
		for name, row := range map[string]struct {
			faults []Fault
			least  float64
		}{
			"killed":    {[]Fault{{Start + second, KillLeader}}, 0.97},
			"restarted": {[]Fault{{Start + 5*second, KillLeader}, {Start + 7*second, NewLeader}}, 0.995},
			"deaf node": {[]Fault{{Start + second, Deaf(0, true)}}, 0.97},
			"node restarted meanwhile": {
				[]Fault{{Start + 2*second, KillLeader}, {Start + 5*second, KillNode(0, true)}, {Start + 5*second, RestartNode(0)}}, 0.97,
			},
		} {
			c.Faults = row.faults
			if r := Run(c); r.First != "" || float64(r.Admitted+3) < row.least*float64(r.Offered) { // three may still be waiting
				t.Errorf("%s: %d of %d served; %s", name, r.Admitted, r.Offered, r.First)
			}
		}
	})
}

// job sends requests to a node at one moment, and returns how many it has served after a time.
func job(w *World, node, requests int, cost, after int64) int {
	before := w.nodes[node].admitted
	for range requests {
		w.request(node, cost)
	}
	w.runTo(w.now + after)
	return w.nodes[node].admitted - before
}

func started(c Config) *World {
	c.Length = 30 * second
	w := New(c)
	w.runTo(Start + 2*second)
	return w
}

func TestWholeSlidingWindowAtOnce(t *testing.T) {
	for _, limit := range []int{3, 10, 100, 1000} {
		w := started(plan(int64(limit), config.ShapeRolling))
		for _, node := range []int{0, 1} {
			if got := job(w, node, 2*limit, 1, 2*second); got != limit || w.result.First != "" {
				t.Errorf("limit %d, node %d: %d served; %s", limit, node, got, w.result.First)
			}
		}
	}
}

func TestQueueIsServedAtTheWholeRate(t *testing.T) {
	eachShape(t, []int64{10, 100}, func(t *testing.T, c Config) {
		c.MaxWait = 10 * second
		w, limit := started(c), int(c.Window.Limit)
		if got := job(w, 0, 5*limit, 1, 4400*ms); got != 5*limit || w.result.First != "" {
			t.Errorf("%d of %d served in 4.4 s; %s", got, 5*limit, w.result.First)
		}
	})
}

// Those whose turn cannot come in time do not wait, and all others are served.
func TestOnlyThoseWaitWhoseTurnComes(t *testing.T) {
	eachShape(t, []int64{10, 100}, func(t *testing.T, c Config) {
		c.MaxWait = 2500 * ms
		w, limit := started(c), int(c.Window.Limit)
		served := job(w, 0, 10*limit, 1, 0)
		waiting := len(w.nodes[0].asks)
		if later := job(w, 0, 0, 1, 3*second); served+later < 3*limit || waiting-later > limit/2 { // the estimate is up to half a second old
			t.Errorf("%d served at once; of %d that waited %d were served", served, waiting, later)
		}
	})
}

func TestNobodyStarvesBesideAQueue(t *testing.T) {
	eachShape(t, []int64{10, 100}, func(t *testing.T, c Config) {
		c.MaxWait = 20 * second
		limit := c.Window.Limit
		for _, cost := range []int64{1, limit / 2, limit} {
			w := started(c)
			job(w, 0, int(15*limit), 1, 2*second)
			if job(w, 1, 1, cost, 3*second) != 1 || w.result.First != "" {
				t.Errorf("a request that costs %d is not served; %s", cost, w.result.First)
			}
			if job(w, 0, 0, 1, 3*second) < int(limit) {
				t.Errorf("the queue stands still after a request that cost %d", cost)
			}
		}
	})
}

func TestClosedThinLimitStaysClosed(t *testing.T) {
	c := Base()
	c.Nodes, c.Params = 3, quota.Params{Num: 3, Den: 1, Burst: 3, OnDisconnect: quota.Closed}
	w := started(c)
	if job(w, 0, 1, 1, second) != 1 {
		t.Fatal("it is not served with a leader")
	}
	KillLeader(w)
	for range 50 {
		if job(w, 0, 1, 1, 100*ms) > 0 {
			t.Fatal("it is served without a leader")
		}
	}
}

// `make sim` runs thousands.
func TestRandomFaultsOfStandbyShares(t *testing.T) {
	skipUnderRace(t)
	seeds := []uint64{38, 69, 365, 1363} // a grant is under way while its node takes its share back
	for seed := range randomRuns(60) {
		seeds = append(seeds, seed)
	}
	neverOverStillServed(t, seeds, RandomStandby)
}

func neverOverStillServed(t *testing.T, seeds []uint64, random func(seed uint64) Config) {
	t.Helper()
	admitted, ideal := 0, 0
	for _, seed := range seeds {
		r := Run(random(seed))
		if r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
		admitted, ideal = admitted+r.Admitted, ideal+r.Ideal
	}
	if admitted < ideal*2/3 {
		t.Errorf("%d of %d were admitted", admitted, ideal)
	}
}

func TestCleanRestartDuringAnOutageKeepsTheShare(t *testing.T) {
	eachShape(t, []int64{3, 100}, func(t *testing.T, c Config) {
		w := started(c)
		KillLeader(w)
		w.runTo(w.now + 3*second)
		DrainNode(0)(w)
		w.runTo(w.now + second)
		RestartNode(0)(w)
		w.runTo(w.now + 3*second)
		if job(w, 0, 1, 1, second) != 1 || w.result.First != "" {
			t.Errorf("it is not served; %s", w.result.First)
		}
	})
}

func TestBurstLeavesStandbySharesEqual(t *testing.T) {
	c := plan(60, config.ShapeRolling)
	c.Window.Per = 60 * second
	w := started(c)
	job(w, 0, 6, 1, second)
	KillLeader(w)
	w.runTo(w.now + 2*second)
	if got := job(w, 1, 30, 1, second); got != 20 {
		t.Errorf("another node serves %d of its 20", got)
	}
}
