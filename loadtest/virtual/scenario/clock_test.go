package scenario

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/seeded"
)

// earlierStart is a run of all programs before the scenario, with the same data. Each has a virtual
// clock of its own, so it can have a wrong date.
type earlierStart struct {
	ago      time.Duration // It is the true time until the scenario begins.
	wrongBy  time.Duration
	requests int
}

// earlierUse is what the provider has billed during an earlier start.
type earlierUse struct {
	earlierStart
	at    time.Time // It is the true time.
	calls int
}

func (u earlierUse) clock() time.Time { return u.at.Add(u.wrongBy) }

type earlierRuns struct {
	dir  string
	uses []earlierUse
}

// drawEarlierStarts has a start with the right date, and then one or two with a wrong one.
func drawEarlierStarts(d seeded.Dice) (all []earlierStart) {
	if d.OneIn(3) {
		all = append(all, earlierStart{ago: seeded.Pick(d, day, 31*day), requests: 1})
	}
	all = append(all, earlierStart{ago: 40 * time.Minute, requests: seeded.Pick(d, 1, 5)})
	for i := range seeded.Pick(d, 1, 1, 2) {
		wrongBy := seeded.Pick(d, -400*day, -400*day, -31*day, -day, day, 3*day, 400*day)
		all = append(all, earlierStart{ago: time.Duration(30-10*i) * time.Minute, wrongBy: wrongBy, requests: seeded.Pick(d, 0, 0, 3)})
	}
	return all
}

func playEarlierStarts(t *testing.T, s scenario, started time.Time) (runs earlierRuns) {
	if len(s.earlierStarts) > 0 {
		runs.dir = t.TempDir()
	}
	for _, start := range s.earlierStarts {
		use := earlierUse{earlierStart: start, at: started.Add(-start.ago)}
		e2e.VirtualAt(t, use.clock(), func(t *testing.T) {
			r := newRun(t, s, time.Now(), runs.dir)
			r.omitsCounters = true // The provider's own clock would be wrong too.
			r.start()
			time.Sleep(warmUp) // virtual
			for i := range start.requests {
				r.send(request{node: i, call: s.plan.calls[0]})
				time.Sleep(time.Duration(float64(time.Second) / s.plan.perSecond())) // virtual
			}
			time.Sleep(time.Second) // virtual
			use.calls = len(r.charges)
		})
		runs.uses = append(runs.uses, use)
	}
	return runs
}

func (r *run) inDir(o *cluster.Options) {
	if r.dir != "" {
		o.Dir = r.dir
		o.LogDir = r.dir
	}
}

// inherit adds the use of earlier starts to the long windows of the bill.
func (r *run) inherit(before earlierRuns) {
	r.earlier = before.uses
	usual := r.plan.calls[0]
	for _, use := range before.uses {
		r.Note("%d requests were billed at %v, when the clock showed %v", use.calls, use.at, use.clock())
		var costs meter.Costs
		for i, w := range r.plan.windows {
			if !w.isShort() {
				costs[i] = meter.Units(usual.costIn(w) * unit)
			}
		}
		for range use.calls {
			r.bill.Take(use.at.UnixNano(), 0, "", costs, false)
			r.charges = append(r.charges, charge{&exchange{call: usual, sent: use.at}, use.at})
		}
	}
}

// lostWithClock is the earlier use that a wrong date may have made the proxy forget. Each term is a
// statement of "Periods" in docs/internals/limit-model.md.
func (r *run) lostWithClock(w window) (lost float64) {
	if w.isShort() {
		return 0
	}
	var sum float64
	for i, use := range r.earlier {
		period, shown := w.begin(use.at), w.begin(use.clock())
		own := float64(use.calls * r.plan.calls[0].costIn(w))
		sum += own
		wasAhead := slices.ContainsFunc(r.earlier[:i], func(u earlierUse) bool { return u.isAhead(w) })
		ranThere := slices.ContainsFunc(r.earlier[:i], func(u earlierUse) bool { return w.begin(u.clock()).Equal(shown) })
		if !shown.Equal(period) && (wasAhead || (ranThere && shown.Before(period))) {
			lost = sum
		}
	}
	if r.staysAhead(w) {
		return sum
	}
	return lost
}

func (u earlierUse) isAhead(w window) bool { return w.begin(u.clock()).After(w.begin(u.at)) }

// servedAhead is what was served while the clock was beyond a boundary, which begins a period.
func (r *run) servedAhead(w window) (sum float64) {
	for _, use := range r.earlier {
		if !w.isShort() && use.isAhead(w) {
			sum += float64(use.calls * r.plan.calls[0].costIn(w))
		}
	}
	return sum
}

// staysAhead reports whether a future date was corrected only in the last 10 s of the period. The
// previous period then does not go on.
func (r *run) staysAhead(w window) bool {
	corrected := r.started.Add(-warmUp)
	isLate := !w.begin(corrected.Add(10 * time.Second)).Equal(w.begin(corrected))
	return isLate && slices.ContainsFunc(r.earlier, func(u earlierUse) bool { return u.isAhead(w) })
}

// countsSince is when the proxy began to count the current period.
func (r *run) countsSince(w window) time.Time {
	if r.staysAhead(w) {
		return r.started.Add(-warmUp)
	}
	return w.begin(time.Now())
}

// countedAhead is the use of the previous period that counts in the current one, because that began early.
func (r *run) countedAhead(w window) float64 {
	if !r.staysAhead(w) {
		return 0
	}
	return r.servedAhead(w) + r.sum(w, func(x *exchange) bool { return x.sent.Before(w.begin(time.Now())) })
}

func TestAStartWithAWrongDateRefillsNothing(t *testing.T) {
	for _, wrongBy := range []time.Duration{-400 * day, 400 * day} {
		t.Run(fmt.Sprint(wrongBy/day, " days"), func(t *testing.T) {
			inEachMode(t, func(t *testing.T, nodes int) {
				p := plan{windows: []window{period("month", 100, 0)}, calls: []call{fixed(1)}}
				starts := []earlierStart{{ago: time.Hour, requests: 60}, {ago: 30 * time.Minute, wrongBy: wrongBy}}
				play(t, scenario{plan: p, nodes: nodes, earlierStarts: starts, requests: burst(fixed(1), 3, 100, 0)}, served(40))
			})
		})
	}
}
