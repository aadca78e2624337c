package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

func TestNodesAreLostAlthoughTheLeaderStalls(t *testing.T) {
	skipUnderRace(t)
	const at = Start + 3*second
	for name, row := range map[string]struct {
		stall func(*World)
		// The shares are still withheld at the first time after the nodes vanish, and free at the second.
		withheld, free int64
	}{
		"frozen for 1 s": {StopLeader(second), 20*second + 500*ms, 24 * second},
		"frozen for 5 s": {StopLeader(5 * second), 24 * second, 28 * second},
		"asleep for 1 s": {SleepLeader(second), 20*second + 500*ms, 24 * second},
	} {
		c := pods(20*second, at+30*second)
		c.From, c.To = at+row.free, at+30*second
		c.Faults = []Fault{{at, KillNode(0, false)}, {at, KillNode(1, false)}, {at, Join}, {at, Join}, {at + 12*second, row.stall}}
		c.Faults = append(c.Faults, Fault{at + row.withheld, func(w *World) {
			if !w.store.members["node-0"].Holds("1") {
				t.Errorf("%s: the stall counted as silence", name)
			}
		}})
		if r := Run(c); r.First != "" || r.Excess > 0 || r.During < 98 {
			t.Errorf("%s: %.1f %% of the rate, %g too many; %s", name, r.During, r.Excess, r.First)
		}
	}
}

// The node is nearly lost when the leader stalls, and takes a second to reconnect afterwards.
func TestAStalledLeaderLosesNobody(t *testing.T) {
	skipUnderRace(t)
	const at = Start + second
	for stallsAfter := int64(2 * second); stallsAfter < 3*second; stallsAfter += 150 * ms {
		c := pods(3*second, at+10*second)
		c.Faults = []Fault{{at, Cut(0, true)}, {at + stallsAfter, StopLeader(3 * second)}, {at + stallsAfter + 4*second, Cut(0, false)}}
		w := New(c)
		w.Run()
		if m := w.meters[mainLimit]; m.excused != (quota.Holding{}) || w.result.First != "" {
			t.Errorf("a stall after %d ms: shares of %+v were given away; %s", stallsAfter/ms, m.excused, w.result.First)
		}
	}
}
