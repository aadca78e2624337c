package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/config"
)

const (
	minute = 60 * second
	hour   = 60 * minute
)

// periodWorld is a settled cluster with one period, whose requests cost a unit.
func periodWorld(nodes int, x Window) *World {
	c := Base()
	x.Shape, x.Costs = config.ShapePeriod, []int64{1}
	c.Nodes, c.Window, c.Drift, c.CheckEvery = nodes, &x, true, 0
	w := New(c)
	w.runTo(Start)
	return w
}

// arrive sends requests at random to all nodes for a time, and says how many were served.
func (w *World) arrive(perSecond float64, length int64) (served, offered int) {
	random, end, before := rand.New(rand.NewPCG(uint64(w.now), 9)), w.now+length, w.result.Admitted
	for t := w.now; ; offered++ {
		t += int64(random.ExpFloat64() / perSecond * 1e9)
		if t >= end {
			break
		}
		w.runTo(t)
		w.request(random.IntN(w.nodeCount()), 1)
	}
	w.runTo(end + second)
	return w.result.Admitted - before, offered
}

// exhaust sends requests to one node, ten at once, until it serves no more.
func (w *World) exhaust(node int) (served int) {
	for before := w.result.Admitted; ; served = w.result.Admitted - before {
		for range 10 {
			w.request(node, 1)
		}
		w.runTo(w.now + 100*ms)
		if w.result.Admitted-before == served {
			w.runTo(w.now + second)
			return w.result.Admitted - before
		}
	}
}

// books are what the newest leader counts as used and as promised, in units.
func (w *World) books() (used, standby int) {
	l := w.newest()
	s, _ := l.core.WindowStatus(l.time(), w.total.window)
	return int(s.Used / 1000), int(s.Standby / 1000)
}

func (w *World) neverOver(t *testing.T) {
	t.Helper()
	if w.result.First != "" {
		t.Error(w.result.First)
	}
}

// After an idle spell the leader dies. Periods are served for all of hold, across boundaries, and
// not beyond it.
func TestPeriodsWithoutALeader(t *testing.T) {
	skipUnderRace(t)
	for _, row := range []struct {
		name      string
		window    Window
		perSecond float64
		length    int64
		nodes     []int
	}{
		{"half a minute's limit", Window{Limit: 100, Per: minute}, 50.0 / 60, 10*minute - 3*second, []int{3, 10}},
		{"a day at five a second", Window{Limit: 2000, Per: 24 * hour}, 5, minute / 2, []int{1, 10}},
		{"twice an hour's pace", Window{Limit: 3000, Per: hour}, 2 * 3000.0 / 3600, 10*minute - 3*second, []int{10}},
		{"a long period that resets", Window{Limit: 100_000, Per: 90 * second, Hold: 20 * second}, 200, 17 * second, []int{3}},
	} {
		for _, nodes := range row.nodes {
			t.Run(fmt.Sprintf("%s, %d nodes", row.name, nodes), func(t *testing.T) {
				w := periodWorld(nodes, row.window)
				w.runTo(80 * second)
				KillLeader(w)
				w.runTo(w.now + second)
				served, offered := w.arrive(row.perSecond, row.length)
				t.Logf("%d of %d", served, offered)
				if served*100 < offered*97 {
					t.Errorf("served %d of %d", served, offered)
				}
				w.runTo(80*second + int64(w.total.window.Hold))
				if late := w.exhaust(0); int64(late) > row.window.Limit/500 {
					t.Errorf("%d were served after hold", late)
				}
				w.neverOver(t)
			})
		}
	}
}

func TestClosedPeriodHasNoStandbyShare(t *testing.T) {
	w := periodWorld(3, Window{Limit: 100, Per: minute, OnDisconnect: config.DisconnectClosed})
	led, _ := w.arrive(2, 5*second)
	KillLeader(w)
	if served, _ := w.arrive(2, 10*second); led == 0 || served > 0 {
		t.Errorf("served %d with a leader and %d without", led, served)
	}
}

// Promises cost nothing while there is a leader: it recalls them for the node that needs them.
func TestPromisesAreRecalled(t *testing.T) {
	for _, x := range []Window{{Limit: 100, Per: minute}, {Limit: 1000, Per: 24 * hour}} {
		w := periodWorld(10, x)
		if _, standby := w.books(); standby < int(x.Limit/9) {
			t.Errorf("only %d of %d are promised", standby, x.Limit)
		}
		for range x.Limit + 20 {
			w.request(0, 1)
			if x.Limit > 100 {
				w.runTo(w.now + ms)
			}
		}
		w.runTo(w.now + second)
		if w.result.Admitted != int(x.Limit) {
			t.Errorf("one node served %d of %d at once", w.result.Admitted, x.Limit)
		}
		w.neverOver(t)
	}
}

// What becomes of a node's share of a day, 1000 of 24,000 units, by how it ends.
func TestStandbyShareAtTheEndOfANode(t *testing.T) {
	skipUnderRace(t)
	const limit, share, crash = 24_000, 1000, 24_000 / 500
	wait := func(d int64) func(*World) { return func(w *World) { w.runTo(w.now + d) } }
	load := func(w *World) {
		w.runTo(w.now + second)
		if served, offered := w.arrive(30, 3*second); served != offered {
			w.fail("standby", "served %d of %d", served, offered)
		}
	}
	drain := func(w *World) { DrainNode(2)(w); w.runTo(w.now + 20*ms) }
	outOfService := func(w *World) { w.nodes[2].draining = true; w.runTo(w.now + 200*ms) }
	busy := func(w *World) { w.exhaust(0) } // the leader has to write
	wipe := func(w *World) { w.nodes[2].draws = data.DrawFile{} }
	expire := wait(int64(40 * time.Second))
	for name, row := range map[string]struct {
		steps       []func(*World)
		least, most int // units lost
	}{
		"goodbye":                   {[]func(*World){drain}, 0, 0},
		"goodbye that nobody hears": {[]func(*World){outOfService, Cut(2, true), wait(2 * second), drain, expire}, 0, crash},
		"proven death":              {[]func(*World){KillNode(2, true)}, 0, crash},
		"restart without its disk":  {[]func(*World){KillNode(2, true), wipe, RestartNode(2)}, 0, crash},
		"back after an outage":      {[]func(*World){Cut(2, true), load, Cut(2, false)}, 0, 0},
		"store out of reach":        {[]func(*World){Store(false), wait(second), busy, load, Store(true)}, 0, 0},
		"restart in an outage":      {[]func(*World){KillLeader, load, KillNode(2, true), RestartNode(2), load, NewLeader}, 0, 2 * crash},
		"vanishes":                  {[]func(*World){Cut(2, true), load, KillNode(2, false), expire}, share - 50, share + crash},
		"back without its disk":     {[]func(*World){KillLeader, load, KillNode(2, true), wipe, RestartNode(2), NewLeader, expire}, share - 50, share + crash},
	} {
		t.Run(name, func(t *testing.T) {
			w := periodWorld(3, Window{Limit: limit, Per: 24 * hour, Hold: 20 * second})
			w.Encoded = true
			for _, step := range row.steps {
				step(w)
			}
			w.runTo(w.now + 3*second)
			used, _ := w.books()
			leader := w.newest()
			window, _ := leader.core.WindowStatus(leader.time(), w.total.window)
			counted := used + int(window.Unaccounted/1000) - w.result.Admitted
			w.exhaust(0)
			lost := limit - w.result.Admitted
			if lost < row.least || lost > row.most || (name != "vanishes" && counted != lost) {
				t.Errorf("%d units are lost, and the leader counted %d; want %d to %d", lost, counted, row.least, row.most)
			}
			w.neverOver(t)
		})
	}
}

// `make sim` runs thousands.
func TestRandomFaultsOfStandbyPeriods(t *testing.T) {
	skipUnderRace(t)
	var seeds []uint64
	for seed := range randomRuns(20) {
		seeds = append(seeds, seed)
	}
	neverOverStillServed(t, seeds, RandomStandbyPeriod)
}

// A node of a small period has nothing in hand, and its standby share begins only after a second.
func TestPeriodsInTheFirstSecondWithoutALeader(t *testing.T) {
	w := periodWorld(3, Window{Limit: 300, Per: hour})
	KillLeader(w)
	if served, offered := w.arrive(10, second); served != offered || offered < 5 {
		t.Errorf("%d of %d are served", served, offered)
	}
	w.neverOver(t)
}
