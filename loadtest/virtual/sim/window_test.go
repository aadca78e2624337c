package sim

import (
	"fmt"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/config"
)

// upTo are costs from 1 to most.
func upTo(most int64) (costs []int64) {
	for cost := int64(1); cost <= most; cost++ {
		costs = append(costs, cost)
	}
	return costs
}

// twenty is a window of 20,000 units in 20 s whose requests cost 1 to 500: too few for
// pieces, each request asks the leader.
func twenty() *Window {
	return &Window{Limit: 20_000, Per: 20 * second, Shape: config.ShapePeriod, Costs: upTo(500)}
}

// What is promised about totals: never too much, 99 % of what one central counter admits,
// and less than one request in 10,000 refused while what it costs is left.
func TestPeriods(t *testing.T) {
	e2e.Slow(t)
	skipUnderRace(t)
	offered, wrongly := 0, 0
	for _, load := range Loads {
		for _, demand := range []float64{0.5, 2, 10} {
			for seed := range uint64(5) {
				c := Base()
				c.Load, c.Demand, c.Length, c.Seed, c.Window = load, demand, 60*second, seed, twenty()
				r := Run(c)
				if r.First != "" || r.Period < 99 {
					t.Errorf("%s, %gx, seed %d: used %.2f %%; %s", load, demand, seed, r.Period, r.First)
				}
				offered, wrongly = offered+r.Offered, wrongly+r.Wrongly
			}
		}
	}
	if wrongly*10_000 > offered {
		t.Errorf("%d of %d requests were refused although what they cost was left", wrongly, offered)
	}
}

// Windows that are large enough are in pieces on the nodes.
func TestLargePeriods(t *testing.T) {
	skipUnderRace(t)
	for _, demand := range []float64{0.5, 2} {
		c := Base()
		c.Load, c.Demand, c.Length = "zipf", demand, 45*second
		c.Window = &Window{Limit: 2_000_000, Per: 20 * second, Shape: config.ShapePeriod, Costs: []int64{10, 20, 26, 26, 75}}
		r := Run(c)
		if r.First != "" || r.Period < 99 || r.Wrongly*10_000 > r.Offered {
			t.Errorf("%gx: %+v", demand, r)
		}
	}
}

// A window whose requests cost a good part of it is as exact as one bucket.
func TestThinWindows(t *testing.T) {
	skipUnderRace(t)
	mixed := []int64{1, 10, 20, 26, 26, 26, 26, 40, 60, 75, 250, 3000}
	for _, x := range []Window{
		{Limit: 500, Costs: []int64{60}, Shape: config.ShapeBucket},
		{Limit: 500, Costs: []int64{60}, Shape: config.ShapeRolling},
		{Limit: 5000, Costs: mixed, Shape: config.ShapeBucket},
		{Limit: 5000, Costs: mixed, Shape: config.ShapeRolling},
	} {
		for _, demand := range []float64{0.5, 2} {
			t.Run(fmt.Sprintf("%d in 10 s, %s, %gx", x.Limit, x.Shape, demand), func(t *testing.T) {
				c := Base()
				x.Per = 10 * second
				c.Load, c.Demand, c.Length, c.Window = "zipf", demand, 120*second, &x
				if r := Run(c); r.First != "" || r.Excess > 0 || r.Admitted < r.Ideal {
					t.Errorf("admitted %d of %d units; %s", r.Admitted, r.Ideal, r.First)
				}
			})
		}
	}
}

// No random combination of faults breaks a window. `make sim` runs thousands.
func TestRandomFaultsOfWindows(t *testing.T) {
	skipUnderRace(t)
	admitted, ideal := 0, 0
	last := randomRuns(100)
	for seed := range last + 1 {
		if seed == last {
			seed = 3536 // a node goes on with a lease that is saved anew in that moment
		}
		r := Run(RandomWindow(seed))
		if r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
		admitted, ideal = admitted+r.Admitted, ideal+r.Ideal
	}
	if admitted < ideal/2 {
		t.Errorf("%d of %d were admitted: the runs say nothing", admitted, ideal)
	}
}

// No fault of the table lets a total be exceeded, and nearly all of it is used when the
// fault is over.
func TestPeriodsUnderFaults(t *testing.T) {
	skipUnderRace(t)
	for _, s := range Scenarios() {
		t.Run(s.Name, func(t *testing.T) {
			for seed := range uint64(2) {
				c := s.Config()
				c.Seed, c.Window, c.Demand, c.Length = seed, twenty(), 4, 60*second-Start
				if r := Run(c); r.First != "" || r.Period < 98 {
					t.Errorf("used %.2f %%; %s", r.Period, r.First)
				}
			}
		})
	}
}
