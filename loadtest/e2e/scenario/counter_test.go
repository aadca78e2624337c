package scenario

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// Each guess here was really spent, so a count that does not show it yet must not free it. The
// judge then spends what the status shows as left.
func TestLateCountFreesNothingThatWasBilled(t *testing.T) {
	for _, test := range []struct {
		nodes int
		fault fault
	}{
		{0, fault{kind: crashNode, at: 1010 * ms}},
		{1, fault{kind: crashAll, at: 1010 * ms}},
		{1, during(failBilled, 0, 2)},
	} {
		for _, late := range []time.Duration{9 * time.Second, 30 * time.Second} {
			t.Run(fmt.Sprintf("%s/%v late", test.fault.kind, late), func(t *testing.T) {
				p := smallMonth
				p.counters = zerionDemo.counters
				p.countsLate = late
				requests := slices.Concat(burst(fixed(1), 1, 12, time.Second), steady(fixed(1), 4, 8), steady(fixed(1), 16, 18))
				play(t, scenario{plan: p, nodes: test.nodes, requests: requests, faults: []fault{test.fault}})
			})
		}
	}
}
