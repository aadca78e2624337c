package node

import (
	"cmp"
	"maps"
	"slices"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/internal/telemetry/recent"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// callerSums adds up the requests of each caller over the providers.
type callerSums map[string]*wire.CallerStats

// add takes in the endings of one provider, and returns its unserved requests by cause.
func (sums callerSums) add(provider string, endings map[metrics.Ending]uint64, m *metrics.Stats) (unserved []wire.Unserved) {
	var byCause [outcome.Causes]struct {
		total, most uint64
		status      int
	}
	for e, count := range endings {
		of := &byCause[e.Cause]
		of.total += count
		if count > of.most || (count == of.most && e.Status < of.status) {
			of.most, of.status = count, e.Status
		}
		if e.Caller != "" {
			sums.addToCaller(provider, e, m.PerSecond(count))
		}
	}
	for cause := outcome.Served + 1; cause < outcome.Causes; cause++ {
		if of := byCause[cause]; of.total > 0 {
			unserved = append(unserved, wire.Unserved{Class: classOf(cause), Cause: cause.String(), Status: of.status, Rate: m.PerSecond(of.total)})
		}
	}
	return unserved
}

func classOf(c outcome.Cause) string { return status.Describe(c.String()).Class }

func (sums callerSums) addToCaller(provider string, e metrics.Ending, rate float64) {
	c := sums[e.Caller]
	if c == nil {
		c = &wire.CallerStats{Name: e.Caller}
		sums[e.Caller] = c
	}
	if e.Cause == outcome.Served {
		c.Served += rate
		return
	}
	class := classOf(e.Cause)
	switch class {
	case status.ClassRefused:
		c.Refused += rate
	case status.ClassRejected:
		c.Rejected += rate
	default:
		c.Failed += rate
	}
	if c.Main == nil || rate > c.Main.Rate {
		c.Main = &wire.Unserved{Class: class, Cause: e.Cause.String(), Provider: provider, Status: e.Status, Rate: rate}
	}
}

// report fills in the callers that matter most, and the latest requests.
func (sums callerSums) report(o *wire.Outcomes, latest []recent.Request) {
	unserved := func(c *wire.CallerStats) float64 { return c.Refused + c.Rejected + c.Failed }
	trouble := func(c *wire.CallerStats) float64 {
		if unserved(c) < c.Served {
			return 0
		}
		return unserved(c)
	}
	all := slices.SortedFunc(maps.Values(sums), func(a, b *wire.CallerStats) int {
		return cmp.Or(cmp.Compare(trouble(b), trouble(a)), cmp.Compare(b.Served+unserved(b), a.Served+unserved(a)), cmp.Compare(a.Name, b.Name))
	})
	o.MoreCallers = len(all) > wire.MaxReportedCallers
	for _, c := range all[:min(len(all), wire.MaxReportedCallers)] {
		o.Callers = append(o.Callers, *c)
	}
	for _, r := range latest[:min(len(latest), wire.MaxReportedRequests)] {
		o.Latest = append(o.Latest, wire.UnservedRequest{
			At: r.Time.UnixMilli(), ID: r.ID, Caller: r.Caller, Provider: r.Provider, Class: classOf(r.Cause), Cause: r.Cause.String(), Status: r.Status,
		})
	}
}
