package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// slept is two nodes with little to do, so that half of the burst lies at them. One
// is stopped for longer than its lease, and the other gets all that is there, in
// many small steps. Requests wait for the first one meanwhile; whether they are
// served before its loops run again is chance. All that comes so late that the first
// leader knows for sure what everybody holds.
func slept(seed uint64, stop func(i int, d int64) func(*World)) Result {
	c := Base()
	const from = Start + 18*second
	c.Nodes, c.Seed, c.Demand, c.Length = 2, seed, 0.2, 26*second
	c.Params = quota.Params{Num: 100, Den: 1, Burst: 2000, OnDisconnect: quota.Closed}
	c.Faults = []Fault{{from + second, stop(0, 5*second)}}
	for t := int64(from + 4*second); t < from+6*second; t += ms {
		c.Faults = append(c.Faults, Fault{t, func(w *World) {
			w.request(0, 1)
			w.request(1, 1)
			w.request(1, 1)
		}})
	}
	return Run(c)
}

// A machine that sleeps, a process that is stopped, a clock that somebody sets:
// the limit is kept, from the first request after it on.
func TestSleepingMachine(t *testing.T) {
	for name, stop := range map[string]func(i int, d int64) func(*World){
		"the machine sleeps":     SleepNode,
		"the process is stopped": StopNode,
		"the clock is set, and the machine sleeps": func(i int, d int64) func(*World) {
			return func(w *World) {
				SetClock(i, -3600*second)(w)
				SleepNode(i, d)(w)
			}
		},
	} {
		for seed := range uint64(20) {
			if r := slept(seed, stop); r.First != "" || r.Excess > 0 {
				t.Errorf("%s, seed %d: %s, %g tokens too many", name, seed, r.First, r.Excess)
			}
		}
	}
}

// A virtual machine that is stopped together with its clocks cannot know that its
// lease has ended. It uses what it held, once: until the answer to its first report.
func TestPausedMachine(t *testing.T) {
	worst := 0.0
	for seed := range uint64(20) {
		r := slept(seed, PauseNode)
		worst = max(worst, r.Excess)
		if most := 1000.0; r.Excess > most { // half of the burst lies at the nodes
			t.Errorf("seed %d: %g tokens too many, at most %g lie at the nodes", seed, r.Excess, most)
		}
	}
	if worst == 0 {
		t.Error("no run shows it: the test is of no use")
	}
	t.Logf("%g tokens too many", worst)
}
