// Package pacing makes a day's or a month's quota last by serving older cached data. It computes the
// pressure, from 0 to 1, which says how much older. It is pure.
//
// Spending can go on until the reset if the rest of the quota shrinks no faster than the rest of the
// period. What is spent faster than that adds to an excess, and slower spending drains it. The
// pressure follows the excess. So it settles where the spending fits, however the traffic reacts to the age.
package pacing

import (
	"math"
	"time"

	"apiproxy.internal/shared/quota"
)

// The sizes of an excess are fractions of the quota that is left.
const (
	// leastTolerance is the excess that causes full pressure while the spending is not behind the period.
	leastTolerance = 0.05
	// lent is the part of a lead over the period that is tolerated as well, so that a burst after quiet hours stays
	// fresh.
	lent = 0.25
	// free is the part of the tolerance that causes no pressure.
	free = 0.2
	// remembered is the most excess beyond the tolerance. It keeps the pressure full between the refreshes of
	// many responses. More is forgiven, so that a backfill does not cost the whole period.
	remembered = 0.15
	// heldBack is the part of the affordable rate that is not spent at full pressure. Older data cannot absorb
	// growing traffic then, so a reserve has to.
	heldBack = 0.5
	// overrun is the part of a period by which the quota is to outlast it, for the last requests that do not repeat.
	overrun = 0.002
	// recent is the part of a period over which the demand is averaged: half an hour of a day.
	recent = 1.0 / 48
)

// Step is a window at one moment. Amounts are in thousandths of a unit.
type Step struct {
	Limit, Left int64
	// TimeLeft and TrafficLeft are the fractions of the period and of its expected traffic that are still to come.
	TimeLeft, TrafficLeft float64
	UntilReset            time.Duration
	// Saved is what paced responses would have cost since the last step.
	Saved int64
	// Corrected says that Left has changed for another reason than recent traffic.
	Corrected bool
}

// Next returns the state after a step, and the pressure. last is the state of the same period, or zero.
func Next(last quota.PacingState, s Step) (next quota.PacingState, pressure float64) {
	if s.Left <= 0 {
		return quota.PacingState{}, 1
	}
	if last.Left <= 0 || last.TrafficLeft <= 0 { // Nobody knows when the quota was used since the period began.
		last, s.Corrected = quota.PacingState{Left: s.Limit, TimeLeft: 1, TrafficLeft: 1}, true
	}
	next = quota.PacingState{Left: s.Left, TimeLeft: s.TimeLeft, TrafficLeft: (s.TrafficLeft + overrun) / (1 + overrun)}
	next.Demand = demand(last, s)

	// Over many days, busy and quiet hours average out, so less has to be remembered and held back.
	risk := 1 / math.Sqrt(max(s.UntilReset.Hours()/24, 1))
	// Logarithms make the sum independent of the size of the steps.
	spent, passed := math.Log(float64(last.Left)/float64(s.Left)), math.Log(last.TrafficLeft/next.TrafficLeft)
	growth := spent - passed
	switch {
	case s.Corrected || passed < 0:
		// A correction or a later reset says nothing about the rate of spending. It counts only as far as it puts
		// the spending ahead of the period.
		growth = min(growth, max(math.Log(burden(next, s.Limit))-last.Excess, 0))
	case next.Demand*s.TimeLeft > float64(s.Left):
		// A demand that fits needs no reserve. Holding back would only let requests that do not repeat keep the
		// excess of one burst from draining.
		growth += passed * risk * heldBack * pressureOf(last, s.Limit)
	}
	next.Excess = min(max(last.Excess+growth, 0), tolerance(next, s.Limit)+risk*remembered)
	return next, pressureOf(next, s.Limit)
}

// demand continues the exponential moving average of what was spent or saved.
func demand(last quota.PacingState, s Step) float64 {
	cost := s.Saved
	if !s.Corrected {
		cost += last.Left - s.Left
	}
	kept, weight := 1.0, 1.0
	if spans := (last.TimeLeft - s.TimeLeft) / recent; spans > 0 {
		kept = math.Exp(-spans)
		weight = -math.Expm1(-spans) / spans // The cost was spread over the step, which is long after a restart.
	}
	return min(max(last.Demand*kept+float64(cost)*weight/recent, 0), quota.MaxTotal/recent)
}

// burden is the fraction of the traffic that is left, divided by that of the quota. Above 1 the spending is ahead of
// the period.
func burden(s quota.PacingState, limit int64) float64 {
	return s.TrafficLeft * float64(limit) / float64(s.Left)
}

// tolerance is the excess that causes full pressure.
func tolerance(s quota.PacingState, limit int64) float64 {
	return leastTolerance + lent*max(1-burden(s, limit), 0)
}

func pressureOf(s quota.PacingState, limit int64) float64 {
	return min(max((s.Excess/tolerance(s, limit)-free)/(1-free), 0), 1)
}
