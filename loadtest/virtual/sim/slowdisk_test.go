package sim

import (
	"testing"

	"apiproxy.internal/shared/config"
)

// The leader's responses have no stamp while a write hangs, and it frees a standby share only for a stamp.
func TestCleanStopsDuringSlowWritesWithholdNothing(t *testing.T) {
	skipUnderRace(t)
	const at = Start + 3*second
	flushIn := func(d int64) func(*World) { return func(w *World) { w.store.flushTime = d } }
	for _, flushTime := range []int64{400 * ms, 1500 * ms, 4 * second, 9 * second} {
		for _, nodes := range []int{2, 5} {
			c := pods(20*second, at+45*second)
			c.Nodes, c.Demand = nodes, 50
			c.Window = &Window{Limit: 10_000, Per: 24 * 3600 * second, Shape: config.ShapePeriod, Costs: []int64{1}}
			c.Faults = []Fault{{at, flushIn(flushTime)}, {at + 16*second, flushIn(0)}}
			for i := 1; i < nodes; i++ {
				c.Faults = append(c.Faults, Fault{at + int64(i)*1700*ms, departNode(i, 30*second)})
			}
			w := New(c)
			r := w.Run()
			if s := w.month(); r.First != "" || s.Unaccounted > 0 || s.Withheld > 0 {
				t.Errorf("writes of %d ms, %d nodes: %+v; %s", flushTime/ms, nodes, s, r.First)
			}
		}
	}
}
