package sim

import (
	"testing"

	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

func TestRandomFaultsOfDisposableNodes(t *testing.T) {
	seeds := randomRuns(90)
	if raceEnabled {
		seeds = 6
	}
	for seed := range seeds {
		if r := Run(RandomDisposable(seed)); r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
	}
}

func TestRareFaultsOfDisposableNodes(t *testing.T) {
	skipUnderRace(t)
	for seed, fault := range map[uint64]string{
		743:  "a node that is given up still follows a deposed leader",
		4633: "a frozen node is asked to stop",
		5130: "a deposed leader writes the entry of a node that an earlier one has proven dead",
		5681: "a limit has news for a node that has restarted",
	} {
		if r := Run(RandomDisposable(seed)); r.First != "" {
			t.Errorf("%s: %s", fault, r.First)
		}
	}
}

// pods are three nodes with twice as many requests as the limit allows.
func pods(lostAfter, length int64) Config {
	c := Base()
	c.Nodes, c.Demand, c.Load, c.Length, c.LostAfter = 3, 2, "uniform", length, lostAfter
	c.Params = quota.Params{Num: 100, Den: 1, Burst: 100}
	c.CheckEvery = 50 * ms
	return c
}

func TestFullRateAfterNodesAreReplaced(t *testing.T) {
	skipUnderRace(t)
	const at = Start + 3*second
	vanishAll := []Fault{{at, KillNode(0, false)}, {at, KillNode(1, false)}, {at, KillNode(2, false)}, {at, Join}, {at, Join}, {at, Join}}
	drained := func(outage int64) []Fault {
		return []Fault{{at, KillLeader}, {at + 2*second, departNode(0, 10*second)}, {at + outage, NewLeader}}
	}
	for name, row := range map[string]struct {
		lostAfter int64
		gossips   bool
		faults    []Fault
		from      int64 // after at
		least     float64
		most      float64
	}{
		"one vanishes":                        {20 * second, false, []Fault{{at, KillNode(0, false)}, {at, Join}}, 25 * second, 99, 101},
		"all vanish":                          {20 * second, false, vanishAll, 25 * second, 99, 101},
		"all vanish, without lost_after":      {0, false, vanishAll, 25 * second, 0, 1},
		"the leader returns in the grace":     {0, false, drained(8 * second), 11 * second, 99, 101},
		"the leader returns later":            {20 * second, false, drained(15 * second), 40 * second, 99, 101},
		"it returns later, and reads goodbye": {0, true, drained(15 * second), 18 * second, 99, 101},
	} {
		c := pods(row.lostAfter, at+row.from+10*second)
		c.Gossips, c.Faults, c.From, c.To = row.gossips, row.faults, at+row.from, at+row.from+10*second
		if r := Run(c); r.First != "" || r.Excess > 0 || r.During < row.least || r.During > row.most {
			t.Errorf("%s: %.1f %% of the rate, %g too many; %s", name, r.During, r.Excess, r.First)
		}
	}
}

func TestANodeThatRespondsIsNotLost(t *testing.T) {
	c := pods(3*second, 20*second)
	c.Faults = []Fault{{Start + second, Mute(0, true)}}
	w := New(c)
	if r := w.Run(); r.First != "" || r.Excess > 0 || !w.store.members["node-0"].Holds("1") {
		t.Errorf("%+v, %+v", r, w.store.members["node-0"])
	}
}

func TestALeaderWithoutItsLockLosesNobody(t *testing.T) {
	c := pods(3*second, 14*second)
	c.Faults = []Fault{{Start + second, CutLeader(true)}, {Start + 9*second, CutLeader(false)}}
	w := New(c)
	w.Run()
	if m := w.meters[mainLimit]; m.excused != (quota.Holding{}) || w.result.First != "" {
		t.Errorf("shares of %+v were given away; %s", m.excused, w.result.First)
	}
}

// month is the period of a run as its newest leader sees it, in units.
func (w *World) month() (s period.Status) {
	l := w.newest()
	s, _ = l.core.WindowStatus(l.time(), w.total.window)
	s.Used /= int64(config.Unit)
	return s
}

func TestTotalsAfterNodesAreReplaced(t *testing.T) {
	skipUnderRace(t)
	const at, limit = Start + 3*second, 100_000
	stopAll := func(outage int64) []Fault {
		faults := []Fault{{at, func(w *World) { w.newest().core.Stop(w.newest().time()) }}, {at + second/2, KillLeader}, {at + outage, NewLeader}}
		for i := range 3 {
			faults = append(faults, Fault{at + 4*second, departNode(i, 5*second)}, Fault{at + outage, Join})
		}
		return faults
	}
	for name, row := range map[string]struct {
		lostAfter   int64
		faults      []Fault
		error       int64 // the most by which the total may be too high
		unaccounted bool
		withheld    bool
	}{
		"a leader returns in the grace": {0, stopAll(6 * second), 0, false, false},
		"one vanishes":                  {5 * second, []Fault{{at, KillNode(0, false)}}, limit / 500, true, true},
		"one vanishes, strictly":        {0, []Fault{{at, KillNode(0, false)}}, limit / 500, true, true},
		"one is cut off and returns":    {3 * second, []Fault{{at, Cut(0, true)}, {at + 9*second, Cut(0, false)}}, 0, false, false},
	} {
		c := pods(row.lostAfter, 20*second)
		c.Window, c.Demand, c.Faults = &Window{Limit: limit, Per: 3600 * second, Shape: config.ShapePeriod, Costs: []int64{1}}, 1, row.faults
		w := New(c)
		r := w.Run()
		w.runTo(w.now + second)
		s, spent := w.month(), int64(r.Admitted)
		if r.First != "" || s.Used < spent || s.Used > spent+row.error || s.Unaccounted > 0 != row.unaccounted || s.Withheld > 0 != row.withheld {
			t.Errorf("%s: %d were spent, and the leader has %+v; %s", name, spent, s, r.First)
		}
	}
}

// With lost_after, shares outlast hold: a minute for a day, and a longer period until it ends.
func TestSharesOutlastHold(t *testing.T) {
	skipUnderRace(t)
	const hour = 3600 * second
	for name, row := range map[string]struct {
		window    *Window
		lostAfter int64
		after     int64
		serves    bool
	}{
		"a rate":                       {nil, 20 * second, 23 * hour, true},
		"a rate, after a day":          {nil, 20 * second, 25 * hour, false},
		"a rate, without lost_after":   {nil, 0, hour, false},
		"a minute":                     {&Window{Limit: 600, Per: 60 * second}, 20 * second, 23 * hour, true},
		"a minute, after a day":        {&Window{Limit: 600, Per: 60 * second}, 20 * second, 25 * hour, false},
		"a minute, without lost_after": {&Window{Limit: 600, Per: 60 * second}, 0, hour, false},
		"a day":                        {&Window{Limit: 6000, Per: 24 * hour}, 20 * second, 10 * hour, true},
		"the next day":                 {&Window{Limit: 6000, Per: 24 * hour}, 20 * second, 20 * hour, false},
		"a day, without lost_after":    {&Window{Limit: 6000, Per: 24 * hour}, 0, hour, false},
	} {
		c := pods(row.lostAfter, row.after+70*second)
		c.CheckEvery = 0
		if row.window != nil {
			c.Window = row.window
			c.Window.Shape, c.Window.Costs = config.ShapePeriod, []int64{1}
		}
		w := New(c)
		w.runTo(Start + 2*second)
		KillLeader(w)
		w.runTo(w.now + 3*second)
		for i := range w.nodes {
			SleepNode(i, row.after)(w) // the same as running, and quicker to simulate
		}
		w.runTo(w.now + row.after + second)
		for i := range 60 {
			w.request(i%3, 1)
			w.runTo(w.now + second)
		}
		var stock int64
		if name == "a day, without lost_after" { // Units in hand last until their period ends.
			stock = 3 * 3
		}
		if got := int64(w.result.Admitted); w.result.First != "" || (row.serves && got < 54) || (!row.serves && got != stock) {
			t.Errorf("%s: %d of 60 were served; %s", name, got, w.result.First)
		}
	}
}

func TestNodesOpenABreakerTogether(t *testing.T) {
	for name, row := range map[string]struct {
		gossips bool
		failing int
		open    int
	}{"all see failures": {true, 5, 5}, "one is faulty": {true, 1, 0}, "without gossip": {false, 5, 0}} {
		c := pods(0, 20*second)
		c.Nodes, c.Gossips = 5, row.gossips
		c.Provider = &Provider{FailureThreshold: 5, SuccessThreshold: 1, HalfOpen: 1, Timeout: 30 * second, Attempt: 20 * ms, Gap: 3600 * second}
		w := New(c)
		w.runTo(Start + second)
		KillLeader(w)
		w.runTo(w.now + 4*second)
		for i, n := range w.nodes { // one attempt each
			result := data.BreakerSuccess
			if i < row.failing {
				result = data.BreakerFailure
			}
			n.member.Touch()
			permit, _, _, _ := n.breaker.Acquire(n.time())
			n.breaker.Done(n.time(), permit, result)
			w.signalled(n)
		}
		w.runTo(w.now + second)
		open := 0
		for _, n := range w.nodes {
			if n.breaker.State(n.time()).String() == wire.BreakerOpen {
				open++
			}
		}
		if open != row.open {
			t.Errorf("%s: %d breakers are open after a second, want %d", name, open, row.open)
		}
	}
}

func TestGossipIsRare(t *testing.T) {
	c := pods(0, 10*second)
	c.Gossips = true
	w := New(c)
	writes, last := 0, int64(0)
	var look func()
	look = func() {
		if at := w.store.gossip["node-0"].at; at != last {
			writes++
			last = at
		}
		w.after(ms, look)
	}
	look()
	w.Run()
	w.runTo(w.now + 3*second)
	busy := writes
	w.runTo(w.now + 60*second)
	if busy < 9 || busy > 13 || writes != busy {
		t.Errorf("%d writes for 10 s of requests, and %d in an idle minute", busy, writes-busy)
	}
}
