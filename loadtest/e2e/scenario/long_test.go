package scenario

import (
	"slices"
	"time"
)

// drawLong draws outages of up to 80 s at a few requests a minute, often across the boundary. A node
// may fail while the controller is down, or the other way round.
func drawLong(d dice) scenario {
	small := plan{maxWait: 2 * time.Second, windows: []window{period("long", pick(d, 12, 40), pick(d, day, 0))}, calls: []call{fixed(1)}}
	s := scenario{
		plan:      pick(d, zerionDemo, zerionDeveloper, coinGeckoDemo, alchemyFree, small, small),
		nodes:     pick(d, 1, 1, 3),
		latency:   150 * ms,
		lostAfter: d.oneIn(2),
	}
	ofController := []faultKind{restartController, crashController}
	ofNode := []faultKind{restartNode, restartNode, crashNode, vanishNode, partition}
	length := func() time.Duration { return d.upTo(pick(d, 10*time.Second, 40*time.Second, 80*time.Second)) }
	outer := fault{kind: pick(d, slices.Concat(ofController, ofController, ofNode, []faultKind{crashAll})...), at: 2*time.Second + d.upTo(5*time.Second), length: length()}
	inner := fault{kind: pick(d, ofController...), at: outer.at + d.upTo(outer.length), length: length()}
	if slices.Contains(ofController, outer.kind) {
		inner.kind = pick(d, ofNode...)
	}
	s.faults = []fault{outer}
	if outer.kind != crashAll && !d.oneIn(4) {
		s.faults = append(s.faults, inner)
	}
	end := max(outer.end(), s.faults[len(s.faults)-1].end())
	if !d.oneIn(3) {
		s.untilMonthEnd = outer.at + d.upTo(end-outer.at)
	}
	s.requests = arrivals(d, s.plan.calls[:1], 3, pick(d, 0.1, 0.3, 1), end+3*time.Second)
	return s
}
