package twin

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/timeline"
	"apiproxy.internal/shared/status"
)

const (
	// reportDelay is how long the status may take to learn of a request.
	reportDelay = 3 * time.Second
	// recentSpan is how long several errors must stay visible.
	recentSpan = 20 * time.Second
)

// checkStatus compares each snapshot with what callers and the provider have seen. A node that was
// killed has forgotten its last requests.
func (j *judge) checkStatus() {
	for _, s := range j.snapshots {
		if j.wasDown(s.at-30*time.Second, s.at) {
			continue
		}
		j.checkErrorsListed(s)
		j.checkOutageListed(s)
		j.checkSpentListed(s)
		j.checkNoFalseAlarm(s)
		j.checkForecast(s)
	}
	j.checkUsed()
	j.checkRecount()
}

// warns reports a problem that is about service, not about costs or the future.
func (s snapshot) warns() bool {
	return slices.ContainsFunc(s.problems, func(p status.Problem) bool {
		return !strings.HasPrefix(p.Kind, "paid_") && !slices.Contains([]string{"quota_runs_out", "quota_low", "units_unaccounted", "combining_paused"}, p.Kind)
	})
}

// ended returns the attempts that ended in a span, and those of them that got an HTTP error.
func (j *judge) ended(from, to time.Duration) (all, errors []*attempt) {
	all = j.attemptsWhere(func(a *attempt) bool { return a.end > from && a.end <= to })
	for _, a := range all {
		if a.status > http.StatusOK {
			errors = append(errors, a)
		}
	}
	return all, errors
}

// checkErrorsListed demands a problem after five errors that are half of the recent requests.
func (j *judge) checkErrorsListed(s snapshot) {
	all, _ := j.ended(s.at-recentSpan, s.at)
	_, errors := j.ended(s.at-recentSpan, s.at-reportDelay)
	if len(errors) >= 5 && 2*len(errors) >= len(all) && !s.warns() {
		f := finding{name: "status/forgets-errors", at: s.at, attempt: errors[len(errors)-1]}
		j.add(f, "after %d errors in %d requests: %s", len(errors), len(all), s.kinds())
	}
}

// checkOutageListed demands a problem during an outage, after three requests in a row have failed.
func (j *judge) checkOutageListed(s snapshot) {
	if failure, _ := j.line.TroubleAt(s.at, timeline.Subject{}); !failure.IsOutage() || s.warns() {
		return
	}
	failed := map[string]bool{}
	for _, c := range j.charges {
		if c.At < s.at && !c.Failed() {
			clear(failed)
		} else if c.End < s.at-reportDelay && c.ID != "" && !j.wasDown(c.At, s.at) {
			failed[c.ID] = true
		}
	}
	if len(failed) >= 3 {
		j.add(finding{name: "status/hides-outage", at: s.at}, "after %d failed requests in a row: %s", len(failed), s.kinds())
	}
}

// checkSpentListed demands quota_spent when requests are refused until the reset, and nothing more is sent.
func (j *judge) checkSpentListed(s snapshot) {
	_, errors := j.ended(s.at-time.Minute, s.at-10*time.Second)
	if len(errors) < 3 || slices.ContainsFunc(s.problems, func(p status.Problem) bool { return p.Kind == "quota_spent" }) {
		return
	}
	last := errors[len(errors)-1]
	sentSince := slices.ContainsFunc(j.charges, func(c timeline.Charge) bool { return c.At > last.end && c.At < s.at })
	if last.isRefusedUntilReset() && !sentSince {
		j.add(finding{name: "status/not-spent", at: s.at, attempt: last}, "the status lists %s", s.kinds())
	}
}

// checkNoFalseAlarm demands that nothing is bad after a minute without errors or degraded responses,
// unless the provider has failed or refused something in the last two.
func (j *judge) checkNoFalseAlarm(s snapshot) {
	bad := slices.IndexFunc(s.problems, func(p status.Problem) bool { return p.Level == status.LevelBad })
	if bad < 0 || j.longRoom(s.at+maxWait) == 0 {
		return
	}
	troubled := slices.ContainsFunc(j.charges, func(c timeline.Charge) bool {
		return c.At < s.at && c.At > s.at-2*time.Minute && (c.Status != http.StatusOK || c.Throttled > 0)
	})
	all, _ := j.ended(s.at-time.Minute, s.at)
	// A batch can have errors although its status is 200. A caller that has given up was not served either:
	// if a job times out in the proxy's queue, the provider has no trouble, but the alarm is true.
	unserved := slices.ContainsFunc(all, func(a *attempt) bool {
		hasGivenUp := a.end-a.sent >= a.op.sdk.timeout
		return (a.status != 0 && !a.isComplete()) || a.isDegraded() || hasGivenUp
	})
	if len(all) >= 3 && !unserved && !troubled && !j.scannerMetQuota(s.at-time.Minute, s.at) {
		j.add(finding{name: "status/false-" + s.problems[bad].Kind, at: s.at}, "after a minute without errors: %s", s.kinds())
	}
}

// checkForecast doubts pacing without a forecast while the pace of half an hour needs twice what the
// day has left. Paid failures are part of that pace for as long as their page still fails. A month
// would need hours to tell.
func (j *judge) checkForecast(s snapshot) {
	const span = 10 * time.Minute
	w := s.window
	if w.Pacing == nil || w.Pacing.Insufficient || w.Forecast != nil || w.Name != "day" {
		return
	}
	if s.at < j.begin+3*span || j.wasDown(0, s.at) {
		return
	}
	recurs := func(c timeline.Charge) bool {
		failure, _ := j.line.TroubleAt(s.at, timeline.Page(c.Target))
		return !c.Failed() || failure.Status != 0
	}
	spentUntil := func(end time.Duration) int {
		return billed(j.defaultCharges, func(c timeline.Charge) bool { return c.At > end-span && c.At <= end && recurs(c) })
	}
	least := min(spentUntil(s.at), spentUntil(s.at-span), spentUntil(s.at-2*span))
	rest := w.ResetsAt.Sub(j.line.Start) - s.at
	if needed := float64(least) * float64(rest) / float64(span); needed > 2*(w.Limit-w.Used) {
		j.add(finding{name: "status/day-will-not-last", at: s.at}, "%.0f are left, and the pace needs %.0f; pacing %+v", w.Limit-w.Used, needed, *w.Pacing)
	}
}

// checkUsed demands that the final figure is not below the bill, nor above the provider's counter.
// Failures that the provider's last count could not settle are excused.
func (j *judge) checkUsed() {
	if j.diedAt > 0 || j.planless { // Without a plan, the status has no such figure.
		return
	}
	used := int(j.snapshots[len(j.snapshots)-1].window.Used)
	total := billed(j.defaultCharges, anyCharge)
	unsettled := j.unsettledFailures(j.endedAt)
	stated := total + j.line.Foreign()
	switch excess := used - stated - unsettled; {
	case used < total:
		j.add(finding{name: "status/undercounts"}, "%d used, but %d billed", used, total)
	case j.statesCount() && excess > j.leftToRecount():
		j.add(finding{name: "status/overcounts", units: excess}, "%d used, but the provider has counted %d", used, stated)
	}
}

// leftToRecount is the part of an excess that checkRecount judges instead. A provider may count late,
// so each paid failure just before its last count could as well be an older one that was free.
func (j *judge) leftToRecount() int {
	if j.recount == nil {
		return 0
	}
	since := j.lastCount(j.endedAt) - countDelay
	return billed(j.defaultCharges, func(c timeline.Charge) bool { return c.Failed() && c.End >= since })
}

// checkRecount demands exactly the provider's figure after a count that no failure was close to.
func (j *judge) checkRecount() {
	if r := j.recount; r != nil && j.diedAt == 0 && r.used != r.counted {
		j.add(finding{name: "status/inexact"}, "%d used after a quiet time, but the provider has counted %d", r.used, r.counted)
	}
}
