package sim

import (
	"math"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// pausing has requests for 4 s, none until the shares are returned, and requests again from resume on.
func pausing(resume int64) []Caller {
	return []Caller{{Weight: 1, To: 4 * second}, {Weight: 1, From: resume}}
}

// An idle budget is in no report, and serves the first request after that.
func TestIdleBudgets(t *testing.T) {
	skipUnderRace(t)
	for _, x := range []Window{
		{Limit: 100_000_000, Per: 3600 * second, Shape: config.ShapePeriod},
		{Limit: 200, Per: 3600 * second, Shape: config.ShapePeriod},
		{Limit: 1000, Per: second, Shape: config.ShapeBucket},
		{Limit: 10, Per: second, Shape: config.ShapeBucket},
		{Limit: 20, Per: second, Shape: config.ShapeRolling},
	} {
		c := Base()
		x.Budget, x.Costs = true, []int64{1}
		c.Window, c.Nodes, c.Length, c.Callers = &x, 3, 74*second, pausing(70*second)
		c.Demand = 8 / c.perSecond()
		reported := func(at int64, want bool) Fault {
			return Fault{At: Start + at, Do: func(w *World) {
				if got := w.reported > w.now-second; got != want {
					t.Errorf("%+v: reported at %d s: %t", x, at/second, got)
				}
			}}
		}
		c.Faults = []Fault{reported(-ms, false), reported(50*second, true), reported(69*second, false)}
		w := New(c)
		r := w.Run()
		for _, s := range w.Served() {
			if r.First != "" || s.Offered == 0 || s.Admitted < s.Offered {
				t.Errorf("%+v: %+v %s", x, s, r.First)
			}
		}
	}
}

// No random faults break a budget: while it is used, nor while it is returned and taken up again.
func TestRandomFaultsOfBudgets(t *testing.T) {
	skipUnderRace(t)
	t.Parallel()
	admitted, ideal := 0, 0
	for seed := range randomRuns(24) {
		c := RandomWindow(seed)
		c.Window.Budget = true
		if seed%2 == 1 && c.Nodes <= 5 {
			const later = 60 * second
			c.Callers, c.Length, c.CheckEvery = pausing(later+int64(4+seed%5)*second), c.Length+later, 50*ms
			if c.Calm > 0 {
				c.Calm += later
			}
			for i := range c.Faults {
				c.Faults[i].At += later
			}
			if c.Window.Shape == config.ShapePeriod { // one that outlasts the pause
				c.Window.Per, c.Demand = 3600*second, c.Demand*float64(3600*second/c.Window.Per)/2
			}
		}
		w := New(c)
		w.excuseIdleRates()
		r := w.Run()
		if r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
		admitted, ideal = admitted+r.Admitted, ideal+r.Ideal
	}
	if admitted < ideal/2 {
		t.Errorf("%d of %d were admitted: the runs say nothing", admitted, ideal)
	}
}

// idleWindows have an idle share of 20 units at each of three nodes.
var idleWindows = []Window{
	{Limit: 120, Per: hour, Shape: config.ShapePeriod},
	{Limit: 120, Per: hour, Shape: config.ShapeBucket},
	{Limit: 120, Per: minute, Shape: config.ShapeRolling},
}

const idleShare = 20

// idleWorld is a settled cluster of three nodes with a budget that was never used.
func idleWorld(x Window, lostAfter int64) *World {
	c := Base()
	x.Budget = true
	x.Costs = []int64{1}
	c.Window = &x
	c.Nodes = 3
	c.Length = hour
	c.Drift = true
	c.Encoded = true
	c.LostAfter = lostAfter
	w := New(c)
	w.runTo(Start + 2*second)
	return w
}

// offer sends requests to the nodes in turn, and returns how many were served.
func (w *World) offer(requests int) int {
	before := w.result.Admitted
	for i := range requests {
		w.request(i%w.nodeCount(), 1)
		w.runTo(w.now + 10*ms)
	}
	w.runTo(w.now + second)
	return w.result.Admitted - before
}

func (w *World) expectServed(t *testing.T, when string, requests, want int) {
	t.Helper()
	if got := w.offer(requests); got != want {
		t.Errorf("%s, %s: %d of %d requests were served, want %d", w.Window.Shape, when, got, requests, want)
	}
}

func TestIdleCallerIsServedWithoutALeader(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows {
		for _, silence := range []int64{0, 20 * second} {
			w := idleWorld(x, 0)
			KillLeader(w)
			w.runTo(w.now + silence)
			w.expectServed(t, "never used", 24, 24)
			w.expectServed(t, "beyond the share", 100, 3*idleShare-24)
			w.neverOver(t)
		}

		w := idleWorld(x, 0)
		w.expectServed(t, "with a leader", 6, 6)
		w.runTo(w.now + 70*second)
		KillLeader(w)
		w.runTo(w.now + 20*second)
		w.expectServed(t, "idle again", 24, 24)
		w.neverOver(t)
	}
}

func TestIdleSharesEndWithHold(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows {
		x.Hold = 10 * second
		w := idleWorld(x, 0)
		KillLeader(w)
		w.runTo(w.now + 5*second)
		w.expectServed(t, "within hold", 1, 1)
		w.runTo(w.now + 5*second)
		w.expectServed(t, "after hold", 24, 0)

		w = idleWorld(x, 20*second)
		KillLeader(w)
		w.runTo(w.now + minute)
		w.expectServed(t, "with lost_after", 24, 24)

		x.Hold = 0
		x.OnDisconnect = config.DisconnectClosed
		w = idleWorld(x, 20*second)
		KillLeader(w)
		w.expectServed(t, "closed", 24, 0)
	}
}

func TestIdleSharesAreNotRefilledByARestart(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows {
		w := idleWorld(x, 0)
		KillLeader(w)
		w.expectServed(t, "at first", 30, 30)
		for i := range w.nodes {
			KillNode(i, false)(w)
			RestartNode(i)(w)
		}
		w.runTo(w.now + 2*second)
		want := 0 // A saved rate begins without tokens.
		if x.Shape == config.ShapePeriod {
			want = 3*idleShare - 30
		}
		w.expectServed(t, "after a restart", 100, want)
		w.neverOver(t)
	}
}

// What was spent of idle shares counts once, whether the same leader returns or another.
func TestIdleSharesAreBookedOnce(t *testing.T) {
	skipUnderRace(t)
	for _, outage := range []func(*World){KillLeader, Cut(-1, true)} {
		w := idleWorld(idleWindows[0], 0)
		for round := 1; round <= 2; round++ {
			outage(w)
			w.expectServed(t, "without a leader", 24, 24)
			Recover(w)
			w.runTo(w.now + 70*second)
			if used, promised := w.books(); used != 24*round || promised != 0 {
				t.Errorf("round %d: %d units are used and %d promised", round, used, promised)
			}
		}
		w.expectServed(t, "with a leader", 200, 120-48)
		w.neverOver(t)
	}
}

// A new leader gives out nothing of a rate that idle shares have used.
func TestNewLeaderAdoptsIdleRates(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows[1:] {
		w := idleWorld(x, 0)
		KillLeader(w)
		w.expectServed(t, "without a leader", 100, 3*idleShare)
		Recover(w)
		w.offer(500)
		w.runTo(w.now + 200*second)
		w.expectServed(t, "with a leader", 3, 3)
		w.neverOver(t)
	}
}

// A leader that returns replaces idle shares by its own, whether it is the same one or another.
func TestWholeRateAfterIdleShares(t *testing.T) {
	skipUnderRace(t)
	for _, shape := range []string{config.ShapeBucket, config.ShapeRolling} {
		for _, outage := range []func(*World){KillLeader, Cut(-1, true)} {
			w := idleWorld(Window{Limit: 120, Per: second, Shape: shape}, 0)
			w.excuseIdleRates()
			outage(w)
			w.runTo(w.now + 3*second)
			w.expectServed(t, "without a leader", 24, 24)
			Recover(w)
			w.runTo(w.now + 3*second)
			w.expectServed(t, "with a leader", 300, 300)
			w.neverOver(t)
		}
	}
}

func TestIdleSharesOfLaterPeriods(t *testing.T) {
	skipUnderRace(t)
	x := Window{Limit: 120, Per: 10 * second, Shape: config.ShapePeriod}
	w := idleWorld(x, 0)
	w.expectServed(t, "with a leader", 100, 100)
	w.runTo(95 * second)
	KillLeader(w)
	for _, at := range []int64{101, 111, 151} {
		w.runTo(at * second)
		w.expectServed(t, "after a boundary", 100, 3*idleShare)
	}
	Recover(w)
	w.runTo(155 * second)
	w.expectServed(t, "with a leader again", 100, 120-3*idleShare)
	w.neverOver(t)
}

// If all nodes lose the leader, promises and idle shares together stay within the budget.
func TestIdleSharesBesideANodeThatUsesTheBudget(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows {
		w := idleWorld(x, 0)
		for range 80 {
			w.request(0, 1)
			w.runTo(w.now + 20*ms)
		}
		w.runTo(w.now + second)
		KillLeader(w)
		w.runTo(w.now + 2*second)
		w.offer(300)
		if w.result.Admitted > 120 {
			t.Errorf("%s: %d of 120 units were spent", x.Shape, w.result.Admitted)
		}
		w.neverOver(t)
	}
}

// A node is cut off while the others have a leader. Its idle share is kept back of a period, and exceeds a rate.
func TestIdleShareOfANodeThatIsCutOff(t *testing.T) {
	skipUnderRace(t)
	for _, x := range idleWindows {
		w := idleWorld(x, 0)
		w.excuseIdleRates()
		Cut(0, true)(w)
		w.runTo(w.now + 2*second)
		least, most := 121, 120+idleShare
		if x.Shape == config.ShapePeriod {
			least, most = 120, 120
		}
		if served := w.offer(600); served < least || served > most {
			t.Errorf("%s: %d requests were served", x.Shape, served)
		}
		w.neverOver(t)
	}
}

// excuseIdleRates allows what docs/internals/limit-model.md gives up for a budget's rate: each node
// that has no share of it and hears no leader may exceed it by 1/(2N). For periods see total.admit.
func (w *World) excuseIdleRates() {
	if w.total != nil {
		return
	}
	excused := map[*node]int64{} // It has the 2N for which each node was last excused.
	var watch func()
	watch = func() {
		parts := 2 * w.fewestNodes()
		for _, n := range w.nodes {
			if (excused[n] != 0 && excused[n] <= parts) || !n.mayTakeIdleRate() {
				continue
			}
			m := w.meters[n.main]
			more := quota.Holding{Rate: m.params.Rate() / parts, Capacity: m.params.Capacity() / parts}
			if before := excused[n]; before != 0 {
				more.Rate -= m.params.Rate() / before
				more.Capacity -= m.params.Capacity() / before
			}
			m.pardon(more)
			excused[n] = parts
		}
		w.after(10*ms, watch)
	}
	watch()
}

// mayTakeIdleRate reports whether the node could take an idle share before it is looked at again.
func (n *node) mayTakeIdleRate() bool {
	if !n.up || n.lease == nil || n.member.Epoch() == 0 {
		return false
	}
	s := n.lease.Status(n.look())
	if s.Left > 0 {
		return false
	}
	silence := 980 * ms
	if s.Silent == math.MaxInt64 && !n.lease.IsAsleep() { // A request waits for the first response.
		silence = 280 * ms
	}
	return !n.member.Led(n.look() + quota.Fresh - silence)
}

// No random faults break the bound of a budget whose first request comes during an outage.
func TestRandomFaultsOfIdleShares(t *testing.T) {
	skipUnderRace(t)
	t.Parallel()
	for seed := range randomRuns(48) {
		c := RandomStandbyPeriod(seed)
		if seed%2 == 1 {
			c = RandomStandby(seed)
		}
		c.Window.Budget = true
		c.Calm = 0
		first := int64(2+seed%5) * second
		c.Callers = []Caller{{Weight: 1, From: first}}
		outage := []func(*World){KillLeader, Cut(0, true), Cut(-1, true)}[seed%3]
		c.Faults = append(c.Faults, Fault{Start + first - second/2, outage}, Fault{Start + first + 3*second, Recover})
		w := New(c)
		w.excuseIdleRates()
		if r := w.Run(); r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
	}
}

// A restarted node has no request for a budget, so it would not report it. Its standby share has to
// become available to the other nodes all the same.
func TestRestartedNodeReturnsItsShareOfABudget(t *testing.T) {
	skipUnderRace(t)
	for name, newLeader := range map[string]bool{"the same leader": false, "a new leader": true} {
		w := idleWorld(idleWindows[0], 0)
		w.expectServed(t, name, 6, 6)
		w.runTo(w.now + 2*second)
		if _, promised := w.books(); promised == 0 {
			t.Fatalf("%s: the nodes have no standby shares", name)
		}
		for i := range w.nodes {
			KillNode(i, false)(w)
		}
		if newLeader {
			KillLeader(w)
		}
		w.runTo(w.now + 10*second)
		Recover(w)
		for i := range w.nodes {
			RestartNode(i)(w)
		}
		w.runTo(w.now + 10*second)
		if used, promised := w.books(); used != 6 || promised != 0 {
			t.Errorf("%s: %d units are used and %d promised, want 6 and 0", name, used, promised)
		}
		if w.reported > w.now-second {
			t.Errorf("%s: the idle budget is still reported", name)
		}
		before := w.result.Admitted
		for range 200 {
			w.request(0, 1)
			w.runTo(w.now + 10*ms)
		}
		w.runTo(w.now + second)
		if served := w.result.Admitted - before; served != 114 {
			t.Errorf("%s: one node served %d of the remaining 114", name, served)
		}
		w.neverOver(t)
	}
}
