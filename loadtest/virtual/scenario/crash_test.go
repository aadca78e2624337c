package scenario

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// No request is in flight at these crashes, so the judge allows nothing above the bill as used.
func TestCrashesLeaveLittleUnaccounted(t *testing.T) {
	e2e.Slow(t)
	const crashes = 10
	for _, test := range []struct {
		plan     plan
		nodes    int
		kind     faultKind
		perCrash float64
	}{
		{alchemyFree, 0, crashNode, 5000},
		{alchemyFree, 1, crashAll, 5000},
		{alchemyFree, 3, crashNode, 5000},
		{alchemyFree, 3, crashController, 0},
		{coinGeckoDemo, 1, crashAll, 10},
		{coinGeckoDemo, 3, crashController, 0},
	} {
		t.Run(fmt.Sprintf("%s/%d nodes/%s", test.plan.preset, test.nodes, test.kind), func(t *testing.T) {
			s := scenario{plan: test.plan, nodes: test.nodes}
			for i := range crashes {
				at := time.Duration(i) * 8 * time.Second
				s.requests = append(s.requests, burst(test.plan.calls[0], 3, 2, at)...)
				s.faults = append(s.faults, fault{kind: test.kind, at: at + 3*time.Second, length: 500 * ms})
			}
			play(t, s, served(len(s.requests)), func(r *run) {
				month := r.shown(test.plan.windows[1])
				r.t.Logf("%v are used and %v unaccounted, of a bill of %v", month.Used, month.Unaccounted, r.billed(1))
				if month.Unaccounted > crashes*test.perCrash {
					r.t.Errorf("want at most %v unaccounted for each crash", test.perCrash)
				}
			})
		})
	}
}

func TestRequestsAreServedAfterSleep(t *testing.T) {
	noWaiting := plan{windows: []window{bucket("minute", 60, time.Minute), period("day", 1000, day)}, calls: []call{fixed(1)}}
	for _, p := range []plan{alchemyFree, coinGeckoDemo, tenASecond, noWaiting} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d nodes", p.preset, nodes), func(t *testing.T) {
				var requests []request
				for i := range 20 {
					requests = append(requests, request{at: time.Second + ms + time.Duration(i*i)*ms, node: i, call: p.calls[0]})
				}
				faults := []fault{{kind: wakeAll, at: time.Second}}
				play(t, scenario{plan: p, nodes: nodes, requests: requests, faults: faults}, served(len(requests)))
			})
		}
	}
}

func TestOneNodeSpendsTheStockOfOthers(t *testing.T) {
	p := plan{windows: []window{period("day", 100, day)}, calls: []call{fixed(1), fixed(100)}}
	for name, requests := range map[string][]request{
		"one request": burst(fixed(100), 1, 1, time.Second),
		"two bursts":  slices.Concat(burst(fixed(1), 1, 50, 0), burst(fixed(1), 1, 50, time.Second)),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, scenario{plan: p, nodes: 3, natsDelay: 75 * ms, requests: requests}, served(len(requests)))
		})
	}
}
