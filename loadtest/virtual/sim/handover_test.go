package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// Even load at 40 % of a thin limit, without max_wait, at any phase of the change.
func TestLeaderChangeRefusesNothingWithinAThinLimit(t *testing.T) {
	skipUnderRace(t)
	t.Run("with stock", func(t *testing.T) { changeLeaderWithinAThinLimit(t, 10) })
	t.Run("without stock", func(t *testing.T) { changeLeaderWithinAThinLimit(t, 3) })
}

func changeLeaderWithinAThinLimit(t *testing.T, burst int64) {
	for _, gap := range []int64{10 * ms, 300 * ms, 900 * ms, 1300 * ms, 5 * second} {
		for phase := int64(0); phase < 500*ms; phase += 70 * ms {
			c := Base()
			c.Nodes, c.DelayMin, c.DelayMax, c.Params = 2, ms/10, ms, quota.Params{Num: 10, Den: 1, Burst: burst}
			killed := Start + 4*second + phase
			c.Faults = []Fault{{killed, KillLeader}, {killed + gap, NewLeader}}
			w, served := started(c), 0
			const requests = 40
			for i := range requests {
				w.request(i%2, 1)
				w.runTo(w.now + 250*ms)
			}
			for _, n := range w.nodes {
				served += n.admitted
			}
			if served != requests || w.result.First != "" {
				t.Errorf("%d ms without a leader from +%d ms: %d of %d served; %s", gap/ms, phase/ms, served, requests, w.result.First)
			}
		}
	}
}

func TestNodeRestartedWithoutALeaderServesRequestsThatComeTogether(t *testing.T) {
	skipUnderRace(t)
	c := Base()
	c.Nodes, c.Params = 2, quota.Params{Num: 1000, Den: 1, Burst: 2000}
	c.Faults = []Fault{{Start + 3*second, KillLeader}, {Start + 6*second, KillNode(0, true)}, {Start + 6*second, RestartNode(0)}}
	w := started(c)
	w.runTo(Start + 10*second)
	if got := job(w, 0, 100, 1, 0); got != 100 || w.result.First != "" {
		t.Errorf("%d of 100 served; %s", got, w.result.First)
	}
}
