package sim

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// What is earned while nobody asks is there for the next peak, wherever it comes: a
// bucket in pieces fills like one. The mean is 98 %.
func TestPeakAfterPause(t *testing.T) {
	e2e.Slow(t)
	skipUnderRace(t)
	for _, p := range PausedLimits {
		for _, nodes := range []int{3, 10} {
			for _, load := range []string{"uniform", "one"} {
				for _, pause := range Pauses {
					if used, first := Peak(nodes, p, load, pause); used < 96.5 || first != "" {
						t.Errorf("%d/s, burst %d on %d nodes, a pause of %d ms, peak at %s: %.1f %% %s",
							p.Num, p.Burst, nodes, pause/ms, load, used, first)
					}
				}
			}
		}
	}
}

// Shares follow a load that moves to one node, and one that moves each second.
func TestMovingLoad(t *testing.T) {
	skipUnderRace(t)
	for _, p := range PausedLimits {
		for _, nodes := range []int{3, 10} {
			for _, load := range []string{"one", "hop"} {
				c := Base()
				c.Nodes, c.Params, c.Load, c.Demand, c.Length = nodes, p, load, 3, before+6*second
				c.From, c.To = Start+before, Start+c.Length
				if r := Run(c); r.During < 98.5 || r.First != "" {
					t.Errorf("%d/s, burst %d on %d nodes, %s: %.1f %% %s", p.Num, p.Burst, nodes, load, r.During, r.First)
				}
			}
		}
	}
}

// A load that begins just before the leader falls silent is served: what nobody wanted
// was at the nodes already.
func TestLoadBeginsBeforeSilence(t *testing.T) {
	skipUnderRace(t)
	for _, p := range PausedLimits {
		for _, nodes := range []int{3, 10} {
			c := Base()
			c.Nodes, c.Params, c.Demand, c.Length = nodes, p, 0.8, 10*second
			c.Faults = []Fault{{Start + 100*ms, KillLeader}}
			c.From, c.To = Start+2*second, Start+c.Length
			if r := Run(c); r.During < 97 || r.First != "" {
				t.Errorf("%d/s, burst %d on %d nodes: %.1f %% %s", p.Num, p.Burst, nodes, r.During, r.First)
			}
		}
	}
}
