package scenario

import (
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
)

// drawLong draws outages of up to 80 s at a few requests a minute, often across the boundary. A node
// may fail while the controller is down, or the other way round.
func drawLong(d seeded.Dice) scenario {
	small := plan{maxWait: 2 * time.Second, windows: []window{period("long", seeded.Pick(d, 12, 40), seeded.Pick(d, day, 0))}, calls: []call{fixed(1)}}
	s := scenario{
		plan:      seeded.Pick(d, zerionDemo, zerionDeveloper, coinGeckoDemo, alchemyFree, small, small),
		nodes:     seeded.Pick(d, 1, 1, 3),
		latency:   150 * ms,
		lostAfter: d.OneIn(2),
	}
	ofController := []faultKind{restartController, crashController}
	ofNode := []faultKind{restartNode, restartNode, crashNode, vanishNode, partition}
	length := func() time.Duration { return d.UpTo(seeded.Pick(d, 10*time.Second, 40*time.Second, 80*time.Second)) }
	outer := fault{kind: seeded.Pick(d, slices.Concat(ofController, ofController, ofNode, []faultKind{crashAll})...), at: 2*time.Second + d.UpTo(5*time.Second), length: length()}
	inner := fault{kind: seeded.Pick(d, ofController...), at: outer.at + d.UpTo(outer.length), length: length()}
	if slices.Contains(ofController, outer.kind) {
		inner.kind = seeded.Pick(d, ofNode...)
	}
	s.faults = []fault{outer}
	if outer.kind != crashAll && !d.OneIn(4) {
		s.faults = append(s.faults, inner)
	}
	end := max(outer.end(), s.faults[len(s.faults)-1].end())
	if !d.OneIn(3) {
		s.untilMonthEnd = outer.at + d.UpTo(end-outer.at)
	}
	s.requests = arrivals(d, s.plan.calls[:1], 3, seeded.Pick(d, 0.1, 0.3, 1), end+3*time.Second)
	return s
}
