// Package scenario draws plans, traffic and faults from a seed, runs them on real nodes and a real
// controller in virtual time, and judges the result by the provider's bill.
package scenario

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

var seeds = seeded.Flags(50)

func TestMain(m *testing.M) { e2e.Main(m) }

func TestSeeds(t *testing.T) {
	seeds.Run(t, func(t *testing.T, seed int) { play(t, draw(seed)) })
}

// scenario is all that happens in one run. Its times count from the start of the traffic.
type scenario struct {
	plan      plan
	nodes     int  // Zero is one standalone node.
	lostAfter bool // The cluster gives up silent nodes, as the Kubernetes files do.
	// untilMonthEnd places the run in the calendar. All periods have a boundary at that moment.
	untilMonthEnd time.Duration
	connect       time.Duration // Connecting to the provider takes so long.
	latency       time.Duration // The provider responds after that time.
	natsDelay     time.Duration // A message to or from NATS travels so long.
	requests      []request
	faults        []fault
	earlierStarts []earlierStart
}

type request struct {
	at   time.Duration
	node int
	call call
}

const ms = time.Millisecond

// draw is a long scenario or a short one, to which it may add an operator, crashes of everything and
// a provider whose counters are late.
func draw(seed int) scenario {
	s := drawWithOperator(seed)
	d := seeded.NewDice(seed, 1)
	if d.OneIn(8) {
		s.earlierStarts = drawEarlierStarts(d)
	}
	if s.plan.counters != "" && d.OneIn(6) {
		s.plan.countsLate = seeded.Pick(d, 2*time.Minute, 5*time.Minute)
	}
	return s
}

func drawWithOperator(seed int) scenario {
	d := seeded.NewDice(-seed, 0)
	s := drawShort(seed)
	const length = 12 * time.Second
	switch kind := d.IntN(10); {
	case kind == 0:
		s = drawLong(d)
	case kind == 1:
		s.nodes = seeded.Pick(d, 1, 1, 3)
		s.faults = drawCrashesOfAll(d, length)
	case kind < 5:
		if s.nodes == 0 || d.OneIn(2) {
			s.faults = nil
		}
		s.faults = append(s.without(controllerFaults...), drawOperator(d, s, length)...)
	}
	if s.plan.preset == "" && !s.plan.hasEstimates() && d.OneIn(2) {
		s.plan.counters = zerionDemo.counters
	}
	if s.plan.counters == "" {
		return s
	}
	s.plan.countsLate = seeded.Pick(d, 0, 0, 2*time.Second, 9*time.Second, 30*time.Second)
	if d.OneIn(3) {
		s.faults = append(s.faults, fault{kind: seeded.Pick(d, failUnbilled, failBilled), at: d.UpTo(length / 2), length: d.UpTo(length / 2)})
	}
	return s
}

// drawShort has faults of up to 6 s. Tests name its seeds, so it must keep drawing the same.
func drawShort(seed int) scenario {
	d := seeded.NewDice(seed, 0)
	s := scenario{
		plan:      drawPlan(d),
		nodes:     seeded.Pick(d, 0, 1, 3, 3, 3),
		connect:   seeded.Pick(d, 0, 0, 20*ms, 200*ms),
		latency:   seeded.Pick(d, ms, 50*ms, 800*ms),
		natsDelay: seeded.Pick(d, 0, 0, 5*ms, 75*ms),
	}
	s.lostAfter = s.nodes > 0 && d.OneIn(4)
	length := 8*time.Second + d.UpTo(16*time.Second)
	perSecond := s.plan.perSecond() * seeded.Pick(d, 0.1, 0.33, 1, 2, 2)
	if d.OneIn(20) {
		length = 3 * time.Minute
		perSecond = 1.0 / 60
	}
	s.untilMonthEnd = d.UpTo(length)
	if !d.OneIn(3) {
		s.untilMonthEnd = 252*time.Hour + d.UpTo(time.Minute)
	}
	s.requests = arrivals(d, s.plan.calls, seeded.Pick(d, 1, 3, 3), perSecond, length)
	for range seeded.Pick(d, 0, 0, 1, 2) {
		s.requests = append(s.requests, burst(s.plan.calls[0], seeded.Pick(d, 1, 3), seeded.Pick(d, 5, 40, 120), d.UpTo(length))...)
	}
	if !d.OneIn(4) {
		s.faults = drawFaults(d, s, length)
	}
	return s
}

// arrivals is a Poisson process over the first nodes. Most requests make the first of the calls.
func arrivals(d seeded.Dice, calls []call, nodes int, perSecond float64, length time.Duration) (all []request) {
	for at := time.Duration(0); at < length; at += time.Duration(d.ExpFloat64() / perSecond * float64(time.Second)) {
		r := request{at: at, node: d.IntN(nodes), call: calls[0]}
		if d.OneIn(4) {
			r.call = seeded.Pick(d, calls...)
		}
		all = append(all, r)
	}
	return all
}

// burst is count requests at one moment, spread over the first nodes.
func burst(c call, nodes, count int, at time.Duration) (all []request) {
	for i := range count {
		all = append(all, request{at: at, node: i % nodes, call: c})
	}
	return all
}
