package scenario

import (
	"math"
	"slices"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/meter"
)

// Each term in this file is a statement of docs/internals/limit-model.md.

// allowedExcess is "When a limit can be exceeded".
func (r *run) allowedExcess(w window) (excess float64) {
	limit := float64(w.limit)
	if w.kind == meter.Bucket {
		excess += limit / 1000 // Clocks may differ by a thousandth.
		excess += r.earnedBeforeWrite(w)
	}
	if w.budget && r.nodes > 0 {
		excess += float64(r.idleShares()) * limit / float64(2*r.nodes)
	}
	if r.plan.hasEstimates() {
		excess += r.beyondEstimates()
	}
	if r.plan.hasEstimates() && w.kind == meter.Periods {
		excess += float64(r.highestCost()) + r.billedJustBeforeCrashes()
	}
	if w.kind != meter.Periods && r.nodes > 1 && r.deadNodeRestartsWithoutNATS() {
		excess += math.Ceil(limit / float64(r.nodes))
	}
	if r.lostAfter && w.kind == meter.Periods {
		excess += r.spentByReplaced(w)
	}
	return excess + r.inTransit(w)
}

// deadNodeRestartsWithoutNATS reports whether a node may be proven dead and then find its saved lease.
func (r *run) deadNodeRestartsWithoutNATS() bool {
	for _, crash := range r.faults {
		restart := crash.at + crash.length
		for _, f := range r.faults {
			stopsNATS := f.kind == crashController || f.kind == restartController
			if crash.kind == crashNode && stopsNATS && crash.at < f.at && f.at < restart && restart < f.at+f.length {
				return true
			}
		}
	}
	return false
}

// idleShares counts how often a node may have lost the controller while the budget was idle there.
func (r *run) idleShares() (count int) {
	for _, f := range r.faults {
		for node := range r.nodes {
			cutOff := slices.Contains(controllerFaults, f.kind) || slices.Contains(linkFaults, f.kind) && f.node == node
			inUse := slices.ContainsFunc(r.requests, func(req request) bool {
				age := f.at - req.at
				return req.node%r.nodes == node && age > 2*r.reportTime() && age < time.Minute
			})
			if cutOff && (!inUse || r.count(nodeCrashes...)+r.count(restartNode) > 0) {
				count++
			}
		}
	}
	return count
}

// billedJustBeforeCrashes is the cost of the requests that a crashed node may not have reported.
func (r *run) billedJustBeforeCrashes() (sum float64) {
	for _, x := range r.exchanges {
		unreported := func(c crash) bool { return c.node == x.node && x.overlaps(c.at.Add(-r.longestOutage()), c.at) }
		if !x.arrived.IsZero() && slices.ContainsFunc(r.crashes, unreported) {
			sum += float64(x.call.cost)
		}
	}
	return sum
}

func (r *run) longestOutage() time.Duration {
	longest := time.Second
	for _, f := range r.faults {
		if !slices.Contains(nodeCrashes, f.kind) {
			longest = max(longest, f.length+time.Second)
		}
	}
	return longest
}

// earnedBeforeWrite is R × δ of "The bound". Between admission and write, a request may wait for a
// connection, and for the leader or a standby share to pay for another window.
func (r *run) earnedBeforeWrite(w window) float64 {
	var slowest time.Duration
	for _, x := range r.exchanges {
		slowest = max(slowest, x.arrived.Sub(x.sent))
	}
	delay := r.connect + r.reportTime()
	if len(r.faults) > 0 {
		delay += 1500 * ms
	}
	return float64(w.limit) * min(delay, slowest).Seconds() / w.length.Seconds()
}

// allowedOvercount is how much more than the bill the status may show as used.
func (r *run) allowedOvercount(w window) float64 {
	return r.interrupted(w) + r.refundedOnStandby()
}

// refundedOnStandby bounds the estimates that a node has taken from its standby share and refunded
// to itself before it crashed.
func (r *run) refundedOnStandby() (sum float64) {
	if r.count(linkFaults...)+r.count(controllerFaults...) == 0 {
		return 0
	}
	for _, x := range r.exchanges {
		if r.precedesCrash(x) {
			sum += float64(x.call.estimate)
		}
	}
	return sum
}

func (r *run) precedesCrash(x *exchange) bool {
	return slices.ContainsFunc(r.crashes, func(c crash) bool { return c.node == x.node && x.sent.Before(c.at) })
}

// allowedUndercount is how much of the bill may be neither used nor unaccounted in the status.
func (r *run) allowedUndercount(w window) (missing float64) {
	if w.budget {
		missing += r.spentByReplaced(w) // An idle share is recorded only on the node's disk.
	}
	if r.count(nodeCrashes...) > 0 && r.plan.hasEstimates() {
		missing += r.beyondEstimates() + float64(r.highestCost()) // An oversized request reserves less than it costs.
	}
	return missing + r.inTransit(w)
}

// allowedReserve is the part of a window that may be out of one node's reach, see "Known losses".
func (r *run) allowedReserve(w window) float64 {
	switch {
	case w.kind == meter.Periods, w.kind == meter.Bucket && r.nodes == 0:
		return 0
	case r.natsDelay > 5*ms && r.plan.preset == "" && r.plan.maxWait == 0 && r.nodes > 0:
		return float64(w.limit) // A spike that ends before the leader responds gets only the node's tokens.
	}
	return float64(w.limit) / 2
}

// reportTime is how long it takes until all nodes know what one of them has done.
func (r *run) reportTime() time.Duration { return 100*ms + 4*r.natsDelay }

func (r *run) highestCost() int {
	return slices.MaxFunc(r.plan.calls, func(a, b call) int { return a.cost - b.cost }).cost
}

// beyondEstimates is what requests have cost more than they had reserved.
func (r *run) beyondEstimates() (sum float64) {
	for _, x := range r.exchanges {
		if x.call.estimate > 0 && !x.arrived.IsZero() {
			sum += float64(max(x.call.cost-x.call.estimate, 0))
		}
	}
	return sum
}

// interrupted is what the requests had reserved that were in flight at a crash.
func (r *run) interrupted(w window) float64 {
	return r.sum(w, func(x *exchange) bool {
		return slices.ContainsFunc(r.crashes, func(c crash) bool {
			return (c.node == x.node || c.node == controller) && x.overlaps(c.at.Add(-r.reportTime()), c.at)
		})
	})
}

// inTransit is what was written before a boundary and arrived after it.
func (r *run) inTransit(w window) float64 {
	return r.sum(w, func(x *exchange) bool {
		if w.kind != meter.Periods || x.arrived.IsZero() {
			return false
		}
		begin, _ := meter.Calendar{Length: w.length}.Period(x.arrived)
		return x.arrived.Sub(begin) < e2e.LinkDelay
	})
}

// spentByReplaced is what nodes have spent before they lost their disks.
func (r *run) spentByReplaced(w window) float64 {
	if r.count(replaceNode) == 0 {
		return 0
	}
	return r.sum(w, func(x *exchange) bool { return !x.arrived.IsZero() && r.precedesCrash(x) })
}

// sum adds up what the matching requests reserve in a window.
func (r *run) sum(w window, matches func(*exchange) bool) (sum float64) {
	for _, x := range r.exchanges {
		if matches(x) {
			sum += float64(x.call.reservedIn(w))
		}
	}
	return sum
}

func (x *exchange) overlaps(from, to time.Time) bool {
	return !x.sent.After(to) && !x.ended.Before(from)
}
