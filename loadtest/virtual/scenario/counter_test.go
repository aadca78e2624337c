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
		for _, late := range []time.Duration{9 * time.Second, 30 * time.Second, 5 * time.Minute} {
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

// mayBeSettled reports whether a count that lacks a billed failure may have looked complete, because
// it has lacked no successful response from over 10 s before it. Other faults can hide such responses.
func (r *run) mayBeSettled(failed *exchange) bool {
	const tolerated, precision = 10 * time.Second, 3 * time.Second
	if len(r.without(failBilled)) > 0 {
		return true
	}
	return slices.ContainsFunc(r.exchanges, func(count *exchange) bool {
		isMissed := func(x *exchange) bool {
			isOld := count.sent.Sub(x.ended) > tolerated+precision
			return x.failure == "" && isOld && count.arrived.Sub(x.arrived) < r.plan.countsLate
		}
		age := count.arrived.Sub(failed.arrived)
		return age > tolerated && age < r.plan.countsLate && !slices.ContainsFunc(r.exchanges, isMissed)
	})
}

// A quarter of the first requests fail and are billed. The counter still says that all is left.
func TestCountThatLacksOldSuccessesFreesNothing(t *testing.T) {
	inEachMode(t, func(t *testing.T, nodes int) {
		p := plan{windows: []window{period("long", 100, day)}, calls: []call{fixed(1)}, counters: zerionDemo.counters, countsLate: 5 * time.Minute}
		var requests []request
		for i := range 150 {
			at := time.Duration(i) * 20 * ms
			if i >= 60 {
				at += 16 * time.Second
			}
			requests = append(requests, request{at: at, node: i, call: fixed(1)})
		}
		play(t, scenario{plan: p, nodes: nodes, requests: requests, faults: []fault{during(failBilled, 0, 2)}}, func(r *run) {
			if billed := r.billed(0); billed != 100 {
				r.t.Errorf("%v were billed, want 100", billed)
			}
		})
	})
}

func TestOneSuddenResetBeginsNoPeriod(t *testing.T) {
	inEachMode(t, func(t *testing.T, nodes int) {
		p := plan{windows: []window{period("long", 100, day)}, calls: []call{fixed(1)}, counters: zerionDemo.counters, wrongReset: 61}
		requests := slices.Concat(burst(fixed(1), 3, 60, 0), burst(fixed(1), 1, 1, 2*time.Second), burst(fixed(1), 3, 110, 6*time.Second))
		play(t, scenario{plan: p, nodes: nodes, untilMonthEnd: 246 * time.Hour, requests: requests}, served(100))
	})
}
