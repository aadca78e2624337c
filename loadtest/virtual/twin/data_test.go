package twin

import (
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/shared/status"
)

// These rules need no twin: a direct call is never old, and never goes backwards.

// reading is changing data that a caller has got: part k of an attempt.
type reading struct {
	*attempt
	k int
}

func (r reading) resource() string { return r.op.parts[r.k].resource }

func (r reading) stamp() time.Duration { return r.parts[r.k].stamp }

func (j *judge) readings() (all []reading) {
	for i, op := range j.operations {
		for k, p := range op.parts {
			if a := j.last(i); a.parts[k].served && p.resource != "" {
				all = append(all, reading{a, k})
			}
		}
	}
	return all
}

// ordinaryLifetime is the manual's lifetime without pacing.
func (j *judge) ordinaryLifetime(op *operation) time.Duration {
	switch {
	case op.isRPC():
		return latestTTL
	case op.target == coinList && !j.planless:
		return coinListTTL
	}
	return cacheTTL
}

// outlived reports that part k was older than a lifetime plus a round trip when it was requested.
// A page gets 6 s more, in which it is served while it is refreshed.
func (j *judge) outlived(a *attempt, k int, lifetime time.Duration) bool {
	if j.warmEdge && lifetime > cacheTTL {
		// A configured lifetime begins at the proxy, after the data has aged at the provider's edge.
		lifetime += market.Demo.Prices
	}
	roundTrip := j.latency
	if !a.op.isRPC() {
		roundTrip = 6*time.Second + j.providerTime(a.op, a.sent-2*cacheTTL, a.sent)
	}
	return a.sent-a.parts[k].stamp > lifetime+roundTrip+50*ms
}

func (j *judge) isOld(a *attempt, k int) bool {
	switch {
	case a.op.parts[k].resource == "":
		return false
	case a.op.noCache || a.op.isRefresh():
		return a.parts[k].stamp < j.line.ReadAt(a.op.target, a.sent)-50*ms
	case j.paced:
		return j.outlived(a, k, maxAge)
	}
	return j.outlived(a, k, j.ordinaryLifetime(a.op))
}

// checkOld demands that data is within its lifetime when it is requested, and with no-cache as new
// as a direct response. Other degraded responses are left to checkLost.
func (j *judge) checkOld() {
	for _, r := range j.readings() {
		if (!r.isDegraded() || r.op.noCache) && j.isOld(r.attempt, r.k) {
			j.add(finding{name: "old/" + r.source(), attempt: r.attempt}, "%.80s was %v old", r.resource(), (r.sent - r.stamp()).Round(ms))
		}
	}
}

// checkBackwards demands that after a response has arrived, no later request gets data of the same
// resource that is over 200 ms older. A block number counts for all state. Within ordinary lifetimes
// the rule applies to each node by itself. Degraded responses and kills are excused.
func (j *judge) checkBackwards() {
	all := j.readings()
	byResource := map[string][]reading{}
	for _, r := range all {
		byResource[r.resource()] = append(byResource[r.resource()], r)
	}
	for _, r := range all {
		if r.isDegraded() {
			continue
		}
		beyondLifetime := j.outlived(r.attempt, r.k, j.ordinaryLifetime(r.op))
		for _, earlier := range slices.Concat(byResource[r.resource()], byResource[headResource]) {
			step := earlier.stamp() - r.stamp()
			applies := earlier.end+50*ms < r.sent && (earlier.node == r.node || beyondLifetime)
			if applies && step > 200*ms && !j.wasDown(earlier.sent, r.end) {
				f := finding{name: "backwards/" + r.source(), attempt: r.attempt, stamp: r.stamp(), previous: earlier.attempt}
				j.add(f, "%.80s by %v", r.resource(), step)
				break
			}
		}
	}
}

// checkSpareIsLevel demands that no response and no status says that a spare is behind. No scenario has such a spare.
func (j *judge) checkSpareIsLevel() {
	for _, a := range j.attemptsWhere(func(a *attempt) bool { return a.header.Get("X-Degraded") != "" && !a.isDegraded() }) {
		j.add(finding{name: "behind/marked", attempt: a}, "X-Degraded is %q", a.header.Get("X-Degraded"))
	}
	for _, s := range j.snapshots {
		if slices.ContainsFunc(s.problems, func(p status.Problem) bool { return p.Kind == "spare_behind" }) {
			j.add(finding{name: "behind/listed", at: s.at}, "the status lists %s", s.kinds())
		}
	}
}

// checkNamedBlock demands that no result of a batch is older than a block number in that batch.
// Degraded responses are excused.
func (j *judge) checkNamedBlock() {
	for _, r := range j.readings() {
		head := slices.IndexFunc(r.op.parts, func(p part) bool { return p.resource == headResource })
		if head >= 0 && !r.isDegraded() && r.parts[head].served && r.stamp() < r.parts[head].stamp {
			j.add(finding{name: "backwards/within-batch", attempt: r.attempt}, "%.80s by %v", r.resource(), r.parts[head].stamp-r.stamp())
		}
	}
}
