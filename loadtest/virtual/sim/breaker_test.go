package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	control "apiproxy.internal/controlplane/simapi"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// presets are those of the configuration over five busy nodes on a healthy network.
func presets() Config {
	return Config{
		Nodes: 5, Params: quota.Params{Num: 1000, Den: 1, Burst: 2000}, DelayMin: ms / 10, DelayMax: 4 * ms, Uneven: true, Encoded: true, Seed: 1,
		Provider: &Provider{FailureThreshold: 5, SuccessThreshold: 2, HalfOpen: 3, Timeout: 30 * second, Attempt: 200 * ms, Gap: 20 * ms},
	}
}

func sick(int) bool { return true }

// run lets time pass, but not after something was broken.
func (w *World) goOn(d int64) {
	for end := w.now + d; w.now < end && w.result.First == ""; {
		w.runTo(min(w.now+second/10, end))
	}
}

func (w *World) expect(t *testing.T, transitions ...string) {
	t.Helper()
	w.unbroken(t)
	if got := w.provider.transitions; !slices.Equal(got, transitions) {
		t.Errorf("transitions %q\nwant %q", got, transitions)
	}
}

func (w *World) unbroken(t *testing.T) {
	t.Helper()
	if w.result.First != "" {
		t.Error(w.result.First)
	}
}

func (w *World) all(t *testing.T, want string) {
	t.Helper()
	for i, s := range w.nodeStates() {
		if s != want {
			t.Errorf("node %d is %s, want %s", i, s, want)
		}
	}
}

const (
	opened   = "open failures"
	halfOpen = "half_open timeout"
	reopened = "open probe_failed"
	closed   = "closed probes_ok"
)

// One failure at each of five nodes, none of which has a reason of its own.
func TestFiveFailuresOnFiveNodesOpenEverywhere(t *testing.T) {
	s := presets()
	s.Provider.Gap = 0
	w := New(s)
	w.goOn(second)
	w.provider.fails = sick
	for i := range 5 {
		w.ask(i)
		w.goOn(second)
	}
	for i := 0; w.breakerState() == wire.BreakerClosed && i < 5; i++ { // in place of a client that left
		w.ask(i)
		w.goOn(second)
	}
	w.expect(t, opened)
	w.all(t, wire.BreakerOpen)
	w.provider.fails = nil
	w.goOn(30 * second)
	w.all(t, wire.BreakerHalfOpen) // the timeout has run out, traffic or not
}

// A node whose own way to the provider is broken protects itself; the others go
// on. When it is well again it finds that out by itself.
func TestASickNodeAmongBusyOnesStaysAlone(t *testing.T) {
	s := presets()
	s.Nodes = 3
	w := New(s)
	w.provider.fails = func(i int) bool { return i == 0 }
	w.goOn(20 * second)
	w.expect(t)
	if got := strings.Join(w.nodeStates(), " "); got != "open closed closed" {
		t.Error(got)
	}
	w.goOn(20 * second) // its probes fail too
	w.expect(t)
	w.provider.fails = nil
	w.goOn(40 * second)
	w.expect(t)
	w.all(t, wire.BreakerClosed)
}

// Ten nodes hammer a provider that is down, then well.
func TestProbesAreCountedOverTheCluster(t *testing.T) {
	s := presets()
	s.Nodes, s.Provider.Gap = 10, 2*ms
	w := New(s)
	w.provider.strict, w.provider.fails = true, sick
	w.goOn(20 * second)
	w.expect(t, opened)
	w.provider.fails = nil
	w.goOn(11500 * ms)
	w.expect(t, opened, halfOpen, closed)
	w.all(t, wire.BreakerClosed)
	if w.provider.most != 3 {
		t.Errorf("at most %d probes at once, 3 are allowed and there was traffic for more", w.provider.most)
	}
}

func TestOneFailedProbeReopens(t *testing.T) {
	w := New(presets())
	w.provider.strict, w.provider.fails = true, sick
	w.goOn(75 * second)
	w.expect(t, opened, halfOpen, reopened, halfOpen, reopened)
	w.all(t, wire.BreakerOpen)
}

// However thin the traffic is and wherever it comes, it finds a permit in the
// end: a second refused request is no reason for a third one.
func TestThinTrafficCloses(t *testing.T) {
	turn := 0
	for name, route := range map[string]func() int{
		"always the same node": func() int { return 4 },
		"each in its turn":     func() int { turn++; return turn % 7 },
		"to and fro":           func() int { turn++; return turn % 2 },
	} {
		for _, slots := range []int{1, 3} {
			for _, gap := range []int64{200, 5000} {
				s := presets()
				s.Nodes, s.Provider.HalfOpen, s.Provider.Gap = 7, slots, 7*gap*ms
				w := New(s)
				w.provider.strict, w.provider.route = true, route
				w.trip(1)
				for end := w.now + 600*second; w.now < end && w.breakerState() != wire.BreakerClosed && w.result.First == ""; {
					w.goOn(second)
				}
				if w.breakerState() != wire.BreakerClosed || w.result.First != "" {
					t.Errorf("%s, %d slots, a request every %d ms: %s for ever; %s", name, slots, gap, w.breakerState(), w.result.First)
				}
				t.Logf("%s, %d slots, every %d ms: %d refused", name, slots, gap, w.provider.refused)
			}
		}
	}
}

// Nodes that hear no leader probe by themselves, a little each, and what they
// find out is the leader's when it comes back.
func TestLeaderAwayWhileOpen(t *testing.T) {
	for name, lost := range map[string]bool{"the entry is there": false, "the bucket is lost": true} {
		t.Run(name, func(t *testing.T) {
			w := New(presets())
			w.provider.fails = sick
			w.goOn(5 * second)
			w.expect(t, opened)
			KillLeader(w)
			w.provider.fails = nil
			w.goOn(20 * second)
			w.all(t, wire.BreakerOpen)
			w.goOn(15 * second)
			w.all(t, wire.BreakerClosed)
			if w.provider.most > 5 { // a fifth of three, rounded up, each
				t.Errorf("%d probes at once", w.provider.most)
			}
			w.anotherLeader(lost)
			w.goOn(2 * second)
			if !w.wellAgain() {
				t.Errorf("%s, %v", w.breakerState(), w.nodeStates())
			}
			if got := w.provider.transitions[len(w.provider.transitions)-1]; got != "closed closed_alone" {
				t.Errorf("the last transition is %q", got)
			}
		})
	}
}

// A new leader knows how long the pause was to last from the nodes.
func TestNewLeaderEndsThePauseInTime(t *testing.T) {
	for name, lost := range map[string]bool{"the entry is there": false, "the bucket is lost": true} {
		t.Run(name, func(t *testing.T) {
			w := New(presets())
			w.provider.strict, w.provider.fails = true, sick
			w.goOn(10 * second)
			KillLeader(w)
			w.goOn(second)
			w.anotherLeader(lost)
			w.provider.fails = nil
			w.goOn(17 * second)
			w.all(t, wire.BreakerOpen)
			w.goOn(5 * second)
			w.all(t, wire.BreakerClosed)
			if w.result.First != "" {
				t.Error(w.result.First)
			}
		})
	}
}

func TestHoldsOutliveTheLeader(t *testing.T) {
	w := New(presets())
	w.goOn(second)
	w.trip(0)
	w.goOn(second)
	w.all(t, wire.BreakerOpen)
	for _, lost := range []bool{false, true} {
		KillLeader(w)
		w.goOn(60 * second) // nobody probes against an operator's word
		w.all(t, wire.BreakerOpen)
		w.anotherLeader(lost)
		w.goOn(60 * second)
		w.all(t, wire.BreakerOpen)
	}
	w.order(control.Order{Do: control.Auto, Author: "ann"})
	w.goOn(2 * second)
	w.all(t, wire.BreakerClosed)
	w.expect(t, "open trip", "open trip", "half_open auto", closed)
	if w.store.hold != nil {
		t.Error("the hold is still stored")
	}
}

// A permit ends on a machine that sleeps, too: the leader gives it to another node.
func TestPermitsEndInSleep(t *testing.T) {
	probes := 0
	for seed := range uint64(20) {
		for i := range 2 { // one of them has the permit
			s := presets()
			s.Nodes, s.Provider.HalfOpen, s.Provider.SuccessThreshold, s.Provider.Attempt, s.Provider.Gap, s.Seed = 2, 1, 1e6, 2000*ms, 0, seed
			w := New(s)
			w.trip(1)
			w.goOn(2 * second)
			SleepNode(i, 10*second)(w)
			w.goOn(9800 * ms)
			for range 10 {
				w.ask(i) // is served when it wakes
				w.ask(1 - i)
				w.goOn(20 * ms)
			}
			w.goOn(5 * second)
			if w.result.First != "" {
				t.Errorf("seed %d, node %d slept: %s", seed, i, w.result.First)
			}
			probes += w.provider.sent
		}
	}
	if probes < 20 {
		t.Errorf("%d probes in 40 runs: the test is of no use", probes)
	}
}

// A permit that never reached its node is void when the node was silent for so long that
// others have it: else there would be three probes where two are allowed as soon as its
// link is whole again.
func TestPermitsThatNeverArrived(t *testing.T) {
	probes := 0
	for seed := range uint64(40) {
		c := presets()
		c.Nodes, c.Seed = 3, seed
		c.Provider.HalfOpen, c.Provider.SuccessThreshold, c.Provider.Attempt, c.Provider.Gap = 2, 1e6, 100*ms, 0
		w := New(c)
		w.trip(1)
		w.goOn(2 * second)
		ask := func(d int64, nodes ...int) {
			for end := w.now + d; w.now < end && w.result.First == ""; w.goOn(ms) {
				for _, i := range nodes {
					w.ask(i)
				}
			}
		}
		ask(second, 0, 1, 2)
		Slow(0, 0, second)(w)
		ask(200*ms, 0, 1, 2)
		Cut(0, true)(w) // whatever is under way to it is lost
		Slow(0, 0, 0)(w)
		ask(1500*ms, 1, 2)
		Cut(0, false)(w)
		ask(2*second, 0, 1, 2)
		w.unbroken(t)
		probes += w.provider.sent
	}
	if probes < 1000 {
		t.Errorf("%d probes in 40 runs: the test is of no use", probes)
	}
}

// anotherLeader takes over; lost says that the bucket of the breakers is empty.
func (w *World) anotherLeader(lost bool) {
	if lost {
		w.store.breaker, w.provider.told = nil, wire.BreakerEntry{} // it is written again as it was
	}
	w.StartLeader()
}

// chaos draws a world and so many misfortunes from a seed.
func chaos(t *testing.T, seed uint64, misfortunes int) {
	r := rand.New(rand.NewPCG(seed, 7))
	pick := func(values ...int64) int64 { return values[r.IntN(len(values))] }
	p := &Provider{}
	c := Config{Nodes: 1 + r.IntN(8), Seed: seed, Uneven: true, Encoded: seed%10 == 0, DelayMin: 1, Provider: p, Params: quota.Params{Num: 1000, Den: 1, Burst: 2000}}
	p.FailureThreshold, p.SuccessThreshold, p.HalfOpen = 1+r.IntN(6), 1+r.IntN(3), 1+r.IntN(4)
	p.Timeout, p.Attempt, p.Gap = pick(500, 2000, 10_000)*ms, pick(20, 500, 3000)*ms, pick(2, 20, 300)*ms
	c.DelayMax, c.Loss, c.Twice = pick(1, 20, 150)*ms, float64(pick(0, 1, 30))/100, float64(pick(0, 10))/100
	long := r.IntN(2) == 0 // it stays half-open for long, and the leaders change then
	if long {
		p.SuccessThreshold, p.Timeout, p.Attempt = 1e6, 500*ms, 3000*ms
	}
	w := New(c)
	sleepy := seed%2 == 1                       // machines sleep
	quiet := !long && r.IntN(3) == 0 && !sleepy // nobody crashes and no link breaks: no excuses
	w.provider.strict = quiet && c.Loss <= 0.01
	if long {
		w.trip(1)
		w.goOn(200 * ms)
	}
	for range misfortunes {
		if sleepy && r.IntN(3) == 0 {
			SleepNode(r.IntN(c.Nodes), r.Int64N(2*p.Attempt+10*second))(w)
		}
		i, what := r.IntN(c.Nodes), r.IntN(12)
		if long {
			what = 4 + r.IntN(8)
			if what == 5 || what == 6 {
				what = 11
			}
		}
		switch what {
		case 0, 1, 2:
			w.provider.fails = sick
		case 3, 4:
			w.provider.fails = nil
		case 5:
			w.provider.fails = func(n int) bool { return n == i || w.random.IntN(10) == 0 }
		case 6:
			switch r.IntN(4) {
			case 0:
				w.order(control.Order{Do: control.Reset, Author: "ann"})
			case 1:
				w.order(control.Order{Do: control.Auto, Author: "ann"})
			default:
				w.trip(1 + r.Int64N(5*second))
			}
		case 7, 8:
			if quiet {
				break
			}
			if w.nodes[i].up {
				KillNode(i, r.IntN(2) == 0)(w)
			} else {
				RestartNode(i)(w)
			}
		case 9, 10:
			if !quiet {
				Cut(i, !w.nodes[i].cut)(w)
			}
		case 11:
			if !quiet {
				if r.IntN(2) == 0 { // the old one goes on
					KillLeader(w)
				}
				w.goOn(r.Int64N(4 * second))
				w.anotherLeader(r.IntN(2) == 0)
				w.goOn(r.Int64N(second))
				for _, l := range w.leaders[:len(w.leaders)-1] {
					l.up = false
				}
			}
		}
		w.goOn(r.Int64N(2*p.Timeout) + r.Int64N(second))
	}
	// All is well again: it must close, in the time that the last silence, a
	// pause and the probes take.
	w.provider.fails = nil
	w.Loss = min(w.Loss, 0.1)
	for i, n := range w.nodes {
		if !n.up {
			RestartNode(i)(w)
		}
		Cut(i, false)(w)
	}
	if long {
		w.order(control.Order{Do: control.Reset, Author: "ann"})
	} else {
		w.order(control.Order{Do: control.Auto, Author: "ann"})
	}
	bound := 2*(p.Timeout+p.Attempt) + 20*second
	for end := w.now + bound; !w.wellAgain() && w.now < end && w.result.First == ""; {
		w.goOn(100 * ms)
	}
	if !w.wellAgain() {
		w.fail("breaker", "not closed after %d ms: %s, %v", bound/ms, w.breakerState(), w.nodeStates())
	}
	if w.result.First != "" {
		t.Fatalf("seed %d, %+v, %+v: %s\nafter %q", seed, c, *p, w.result.First, w.provider.transitions)
	}
}

func TestChaos(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		chaos(t, seed, 30)
	}
}

func FuzzBreakers(f *testing.F) {
	f.Add(uint64(1))
	f.Add(uint64(668))
	f.Fuzz(func(t *testing.T, seed uint64) { chaos(t, seed, 3) })
}
