package status

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// evidence is what all nodes know of the requests of one provider or caller.
type evidence struct {
	requests wire.Recent
	unserved []*unserved // the newest first
	servedAt int64       // by the provider or from the cache
	// successAt is what ends a failure. For a provider, the cache does not.
	successAt int64
}

// unserved is one entry of a node's report.
type unserved struct {
	wire.Unresolved
	last   int64
	window *Window // that refused them; may be nil
}

func (u *unserved) windowName() string {
	if u.window == nil {
		return ""
	}
	return u.window.Name
}

// isUntilReset reports whether a period has refused the requests until it resets.
func (u *unserved) isUntilReset() bool {
	return u.window != nil && (u.Cause == "quota" || u.Cause == "budget")
}

func (u *unserved) isAboutKey() bool { return u.Cause == "credential" || u.Cause == "no_key" }

// needsSuccess reports whether only a response of the provider shows that the cause has ended.
func (u *unserved) needsSuccess() bool {
	isOfProvider := u.Class == ClassFailed || u.Class == ClassRejected
	return (isOfProvider && isFault(u)) || u.Cause == "circuit_breaker" || u.isAboutKey()
}

// isOver reports whether the cause is known to have ended: the key was accepted, or the period has
// room again after a reset, a correction or a new limit.
func (u *unserved) isOver(c *Cluster, served *Successes) bool {
	last := fromMicroseconds(u.last)
	switch {
	case c.Now.Sub(last) > wire.HistorySpan:
		return true
	case u.isAboutKey():
		return u.last < served.at[subject{ofUpstream, u.Provider}]
	case u.isUntilReset() && !u.window.Spent:
		return last.Before(u.window.BeganAt) || last.Before(u.window.CorrectedAt) || last.Before(c.Config.UpdatedAt)
	}
	return false
}

// collectEvidence has an entry for each provider and caller with unserved requests.
func collectEvidence(d *Document, c *Cluster, served *Successes) map[subject]*evidence {
	reported := reportedUnserved(d, c)
	var windows map[string]*Window
	if slices.ContainsFunc(reported, func(u *unserved) bool { return u.Window != "" }) {
		windows = d.windowsByName(c.Document)
	}
	all := map[subject]*evidence{}
	for _, u := range reported {
		u.window = windows[u.Window]
		if u.isOver(c, served) {
			continue
		}
		for _, s := range []subject{{ofProvider, u.Provider}, {ofCaller, u.Caller}} {
			if all[s] == nil {
				all[s] = &evidence{servedAt: served.at[s], successAt: served.at[s]}
			}
			all[s].unserved = append(all[s].unserved, u)
		}
	}
	for _, m := range c.Members {
		if m.Stats != nil && len(all) > 0 {
			addRequests(all, &m)
		}
	}
	d.noteRecentService(all, served)
	dropEndedOutages(all)
	return all
}

// noteRecentService treats what was served in the last seconds as served now, because it is chance
// which request was the very last.
func (d *Document) noteRecentService(all map[subject]*evidence, served *Successes) {
	now := d.GeneratedAt.UnixMicro()
	for name, p := range d.Providers {
		if e := all[subject{ofProvider, name}]; e != nil {
			e.successAt = served.at[subject{ofUpstream, name}]
			if p.Outcomes.Served > 0 {
				e.servedAt = now
			}
		}
	}
	for _, c := range d.Callers {
		if e := all[subject{ofCaller, c.Name}]; e != nil && c.Outcomes.Served > 0 {
			e.servedAt, e.successAt = now, now
		}
	}
	if e := all[subject{ofProvider, NoProvider}]; e != nil && d.Outcomes.Served > 0 {
		e.servedAt = now
	}
}

// reportedUnserved lists the entries of all nodes, the newest first.
func reportedUnserved(d *Document, c *Cluster) (all []*unserved) {
	for _, m := range c.Members {
		if m.Stats == nil || m.Stats.Outcomes == nil {
			continue
		}
		for _, u := range m.Stats.Outcomes.Unresolved {
			if len(u.At) > 0 {
				last := slices.Max(u.At)
				u.Count = stillRecent(u.Count, c.Now.Sub(time.UnixMicro(last)))
				all = append(all, &unserved{Unresolved: u, last: last})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *unserved) int { return cmp.Compare(b.last, a.last) })
	return slices.DeleteFunc(all, func(u *unserved) bool {
		_, exists := d.Providers[u.Provider]
		return !exists && u.Provider != NoProvider
	})
}

// stillRecent lets the counts of a node expire that has stopped reporting.
func stillRecent(count wire.Recent, age time.Duration) wire.Recent {
	if age > wire.ShortSpan {
		count.Short = 0
	}
	if age > wire.LongSpan {
		count.Long = 0
	}
	return count
}

// addRequests adds a node's totals. Requests that match no provider are compared with all others.
func addRequests(all map[subject]*evidence, m *Member) {
	silence := time.Duration(m.LastSeenMS) * time.Millisecond
	add := func(s subject, count wire.Recent) {
		if e := all[s]; e != nil {
			e.requests.Add(stillRecent(count, silence))
		}
	}
	for i := range m.Stats.Providers {
		p := &m.Stats.Providers[i]
		add(subject{ofProvider, p.Name}, p.History.Requests)
		add(subject{ofProvider, NoProvider}, p.History.Requests)
	}
	if m.Stats.Outcomes == nil {
		return
	}
	for name, count := range m.Stats.Outcomes.CallerRequests {
		add(subject{ofCaller, name}, count)
	}
	for _, u := range m.Stats.Outcomes.Unresolved {
		if u.Provider == NoProvider {
			add(subject{ofProvider, NoProvider}, u.Count)
		}
	}
}

// share is the part of the requests in a span that have a cause.
func (e *evidence) share(cause string, span func(wire.Recent) int64) float64 {
	var count int64
	for _, u := range e.unserved {
		if u.Cause == cause {
			count += span(u.Count)
		}
	}
	return ratio(float64(count), float64(span(e.requests)), 1)
}

// lastUnserved has the newest entry at each provider, if the last three requests were not served. One
// is enough if a spent period has refused it.
func (e *evidence) lastUnserved() (newest []*unserved) {
	count := 0
	for _, u := range e.unserved {
		endedAt := e.servedAt
		if u.needsSuccess() {
			endedAt = e.successAt
		}
		for _, at := range u.At {
			if at <= endedAt {
				continue
			}
			count++
			if !slices.ContainsFunc(newest, func(n *unserved) bool { return n.Provider == u.Provider }) {
				newest = append(newest, u)
			}
		}
	}
	if count >= wire.MaxReportedTimes {
		return newest
	}
	return slices.DeleteFunc(newest, func(u *unserved) bool { return !u.isUntilReset() || !u.window.Spent })
}

// recurringUnknownCaller is the newest entry of an unknown caller that keeps coming, or nil. Such
// a caller has no name under which it could be served, so it counts until it has missed two turns.
func (e *evidence) recurringUnknownCaller(now time.Time) (newest *unserved) {
	var times []int64
	for _, u := range e.unserved {
		if u.Cause == "unknown_caller" {
			newest = cmp.Or(newest, u)
			times = append(times, u.At...)
		}
	}
	if len(times) < 3 {
		return nil
	}
	slices.Sort(times)
	slices.Reverse(times)
	twoTurns := time.Duration(times[0]-times[2]) * time.Microsecond
	if twoTurns > time.Hour || now.Sub(time.UnixMicro(times[0])) > max(twoTurns, rateSpan) {
		return nil
	}
	return newest
}
