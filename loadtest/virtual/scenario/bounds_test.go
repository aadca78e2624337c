package scenario

import (
	"cmp"
	"math"
	"slices"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/meter"
)

// Each term in this file is a statement of docs/internals/limit-model.md.

// rounding allows for the writes that raise a total by a thousandth.
const rounding = 0.1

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
	if r.lostAfter && w.kind == meter.Periods && w.isShort() {
		excess += r.spentByReplaced(w)
	}
	if w.kind == meter.Periods {
		excess += r.lostWithStore(w) + r.countedTooLate(w) + r.lostWithClock(w) + r.servedAhead(w)
	}
	return excess + r.spentByLost(w) + r.inTransit(w)
}

// highestLimit is the highest limit of window i under which a request may have been admitted. A
// former limit holds until all nodes have heard of the change, which any other fault may delay.
func (r *run) highestLimit(i int, c charge) (highest int) {
	for n, rev := range r.revisions {
		replaced := time.Now()
		if n+1 < len(r.revisions) && len(r.without(edits...)) > 0 {
			replaced = r.recovered
		} else if n+1 < len(r.revisions) {
			replaced = r.revisions[n+1].since.Add(time.Second + r.reportTime())
		}
		if !c.at.Before(rev.since.Add(-r.reportTime())) && !c.sent.After(replaced) {
			highest = max(highest, rev.limits[i])
		}
	}
	return highest
}

// lostWithStore is what a lost store or a restored backup lacks and no node may know. Nothing is lost
// if all nodes keep running and are heard.
func (r *run) lostWithStore(w window) (sum float64) {
	for _, loss := range r.faults {
		if !slices.Contains(storeLosses, loss.kind) {
			continue
		}
		heard := loss.end() + unknownNodesWait
		missesNode := slices.ContainsFunc(r.faults, func(f fault) bool {
			return f.silencesNode() && f.at < heard && f.end() > loss.at-2*time.Second
		})
		sum += r.sum(w, func(x *exchange) bool {
			inBackup := loss.kind == restoreBackup && x.ended.Before(r.backup.since.Add(-r.longestOutage()))
			unknown := missesNode && !inBackup && x.sent.Before(r.started.Add(heard))
			return unknown && !x.arrived.IsZero()
		})
	}
	return sum
}

// spentByLost is what nodes have served that were silent for so long that their shares went to others.
func (r *run) spentByLost(w window) float64 {
	if w.kind == meter.Periods && !w.isShort() {
		return 0
	}
	return r.sum(w, func(x *exchange) bool {
		return r.lostAfter && !x.arrived.IsZero() && slices.ContainsFunc(r.faults, func(f fault) bool {
			return f.silencesNode() && f.node == x.node && f.length >= lostAfter-time.Second && x.sent.Before(r.started.Add(f.end()))
		})
	})
}

// countedTooLate is what a provider that counts more than 10 s late may not show yet when its count
// settles a guess: billed failures, and the last requests of a process that has crashed.
func (r *run) countedTooLate(w window) float64 {
	const tolerated = 10 * time.Second
	if r.plan.countsLate <= tolerated {
		return 0
	}
	return r.sum(w, func(x *exchange) bool {
		unseen := func(c crash) bool { return c.node == x.node && x.overlaps(c.at.Add(tolerated-r.plan.countsLate), c.at) }
		return (x.failure == failBilled && r.mayBeSettled(x)) || (!x.arrived.IsZero() && slices.ContainsFunc(r.crashes, unseen))
	})
}

// reserve is what "Stock" says is reserved and unspent at most, without the requests in flight.
func (r *run) reserve(w window) float64 {
	ahead := float64(w.limit) / 500
	if r.nodes == 0 || w.budget || r.plan.hasEstimates() {
		return ahead
	}
	return max(ahead, float64(3*r.nodes*r.usualCost()))
}

// usualCost is the middle one of the plan's prices.
func (r *run) usualCost() int {
	calls := slices.SortedFunc(slices.Values(r.plan.calls), func(a, b call) int { return a.cost - b.cost })
	return calls[len(calls)/2].cost
}

// justRefunded is what requests had reserved that were refused or settled in the second before a
// time. The leader keeps those units beside its reserve for that long.
func (r *run) justRefunded(w window, at time.Time) float64 {
	return r.sum(w, func(x *exchange) bool {
		refunded := x.arrived.IsZero() || x.call.estimate > 0
		return refunded && x.ended.Before(at) && at.Sub(x.ended) < time.Second+r.reportTime()
	})
}

// allowedUnaccounted is what the crashes of the current period leave, and the standby share of each
// node that has lost its disk.
func (r *run) allowedUnaccounted(w window) (most float64) {
	for _, c := range r.crashes {
		if c.at.Before(r.countsSince(w)) || (c.node == controller && !r.missesBalance(c, w)) {
			continue
		}
		lastSecond := r.sum(w, func(x *exchange) bool { return x.overlaps(c.at.Add(-time.Second-r.reportTime()), c.at) })
		most += r.reserve(w) + lastSecond + rounding
		if c.node != controller && r.count(linkFaults...)+r.count(controllerOutages...) > 0 {
			most += float64(w.limit) / 500 // A crash during an outage also leaves one step of the standby share.
		}
		if r.plan.hasEstimates() {
			most += float64(w.limit)/100 + r.refundedOnStandby() // See "Crashes" in docs/guides/token-costs.md.
		}
	}
	most += r.guessedFromBackup(w) + r.sharesUnderTwoNames(w)
	return most + float64(r.count(replaceNode))*r.standbyShares(w)
}

// missesBalance reports whether the successor of a crashed controller may find a node stopped, silent
// for a minute, or vanished just before the period began. It cannot recover the pool without that
// node's net.
func (r *run) missesBalance(c crash, w window) bool {
	const noticedAfter = 2 * time.Second
	return slices.ContainsFunc(r.faults, func(f fault) bool {
		untilPeriod := w.begin(time.Now()).Sub(r.started.Add(f.at))
		stillListed := (f.kind == vanishNode || f.kind == replaceNode) && untilPeriod > 0 && untilPeriod <= noticedAfter
		absent := stillListed || f.kind == restartNode || (f.kind == partition && f.length >= lostAfter)
		return absent && r.started.Add(f.end()).After(c.at)
	})
}

// standbyShares is the most of a long period that all nodes together may spend without a leader.
func (r *run) standbyShares(w window) float64 {
	const hold = 10 * time.Minute
	limit := float64(w.limit)
	most := limit / 4
	if short := r.plan.windows[0]; short.isShort() && !w.budget {
		most = min(most, float64(short.limit)*(2+hold.Seconds()/short.length.Seconds()))
	}
	return max(most, 3*limit*hold.Seconds()/cmp.Or(w.length, 28*day).Seconds())
}

// deadNodeRestartsWithoutNATS reports whether a node may be proven dead and then find its saved lease.
func (r *run) deadNodeRestartsWithoutNATS() bool {
	for _, crash := range r.faults {
		restart := crash.at + crash.length
		for _, f := range r.faults {
			stopsNATS := slices.Contains(controllerStops, f.kind)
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
			cutOff := slices.Contains(controllerOutages, f.kind) || (slices.Contains(linkFaults, f.kind) && f.node == node)
			inUse := slices.ContainsFunc(r.requests, func(req request) bool {
				age := f.at - req.at
				return req.node%r.nodes == node && age > 2*r.reportTime() && age < time.Minute
			})
			if cutOff && (!inUse || r.count(nodeCrashes...)+r.count(restartNode, crashAll) > 0) {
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
	unbilled := r.sum(w, func(x *exchange) bool { return x.failure == failUnbilled })
	return r.interrupted(w) + r.refundedOnStandby() + unbilled + r.reservedAtLosses(w) + r.standbyCountedAtLosses(w)
}

// reservedAtLosses is the one reserve that a lost store or a restored backup counts as used, with
// the requests that were in flight then.
func (r *run) reservedAtLosses(w window) (sum float64) {
	for _, f := range r.faults {
		at := r.started.Add(f.at)
		if !slices.Contains(storeLosses, f.kind) || at.Before(r.countsSince(w)) {
			continue
		}
		since := at.Add(-r.reportTime())
		if r.plan.hasEstimates() {
			since = at.Add(-5 * time.Second) // Refunded estimates count too, see docs/guides/token-costs.md.
		}
		sum += r.reserve(w) + r.justRefunded(w, at) + r.sum(w, func(x *exchange) bool { return x.overlaps(since, at) })
	}
	return sum
}

// refundedOnStandby bounds the estimates that a node has taken from its standby share and refunded
// to itself before it crashed.
func (r *run) refundedOnStandby() (sum float64) {
	if r.count(linkFaults...)+r.count(controllerOutages...) == 0 {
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
	if r.count(nodeCrashes...)+r.count(crashAll) > 0 && r.plan.hasEstimates() {
		missing += r.beyondEstimates() + float64(r.highestCost()) // An oversized request reserves less than it costs.
	}
	return missing + r.lostWithStore(w) + r.countedTooLate(w) + r.lostWithClock(w) + r.inTransit(w)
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
		return x.arrived.Sub(w.begin(x.arrived)) < e2e.LinkDelay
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
