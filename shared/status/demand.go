package status

import (
	"fmt"
	"math"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// A longer max_wait absorbs a burst. If the demand stays above a plan's rate, it only makes all
// requests wait. This file tells the two cases apart.

const (
	// longWaitMS is the median wait for quota from which callers notice it.
	longWaitMS = 1000
	// leastLongWaits keeps the burst of one page from counting.
	leastLongWaits = 20
)

// describeWaits says whether most requests of the last minute have waited long for quota.
func (p *Provider) describeWaits(s *sums) {
	p.CallerLatencyMS, p.WaitsAtCap = percentiles(&s.CallerLatency), s.WaitsAtCap
	p.MostlyWaits = s.Waited.Count() >= leastLongWaits && p.WaitedMS.P50 >= longWaitMS && p.CallerLatencyMS.P50 >= longWaitMS
	switch refused := p.refusedByPlanRate(); {
	case !p.MostlyWaits:
	case refused > 0:
		p.NeededRate = math.Ceil(p.AttemptsPerSecond + refused)
	case p.Waiting > 0 && !p.WaitsAtCap:
		// Workers send as fast as they are served. At this rate their queue would last a second.
		p.NeededRate = math.Ceil(max(float64(p.Waiting), p.AttemptsPerSecond))
	}
}

// describeDemand notes the rate that each provider needs, if its plans keep refusing requests.
func (d *Document) describeDemand(doc *config.Document, all map[subject]*evidence) {
	for name, p := range d.Providers {
		e := all[subject{ofProvider, name}]
		refused := p.refusedByPlanRate()
		if e == nil || refused == 0 || !e.refusedEarlier(refused) {
			continue
		}
		if demand := p.AttemptsPerSecond + refused; demand > requestRate(doc.ProviderAccounts(name)) {
			p.NeededRate = math.Ceil(demand)
			d.Providers[name] = p
		}
	}
}

func (p *Provider) refusedByPlanRate() float64 {
	i := slices.IndexFunc(p.Outcomes.Causes, func(c Cause) bool { return c.Cause == "plan_rate" })
	if i < 0 {
		return 0
	}
	return p.Outcomes.Causes[i].PerSecond
}

// refusedEarlier reports whether the plan refused at least half as many requests before the span of
// the current rates as within it. A single burst falls into only one of the two.
func (e *evidence) refusedEarlier(perSecond float64) bool {
	var refused int64
	for _, u := range e.unserved {
		if u.Cause == "plan_rate" {
			refused += u.Count.Short
		}
	}
	current := perSecond * rateSpan.Seconds()
	earlierSpan := wire.ShortSpan - rateSpan
	return float64(refused)-current >= perSecond*earlierSpan.Seconds()/2
}

// requestRate is how many usual requests per second the short windows of all accounts admit.
func requestRate(accounts []config.ResolvedAccount) (sum float64) {
	for _, a := range accounts {
		tightest := math.Inf(1)
		for _, w := range a.Windows {
			if w.IsShort() {
				tightest = min(tightest, a.RequestRate(w))
			}
		}
		sum += tightest
	}
	return sum
}

// findDemand lists each provider that needs a higher rate, or whose requests mostly wait.
func (f *finder) findDemand() {
	for _, name := range f.names {
		p := f.doc.Providers[name]
		var problem Problem
		switch {
		case p.NeededRate > 0 && p.refusedByPlanRate() > 0:
			problem = newProblem("demand_above_limit", name)
		case p.MostlyWaits && p.WaitsAtCap:
			problem = newProblem("waits_at_cap", name)
		case p.MostlyWaits:
			problem = newProblem("long_waits", name)
		default:
			continue
		}
		if p.NeededRate > 0 {
			problem.Detail = fmt.Sprintf("(about %.0f requests a second would serve the demand)", p.NeededRate)
		}
		f.found = append(f.found, problem)
	}
}
