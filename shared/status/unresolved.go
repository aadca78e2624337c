package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// miss is one request that was not served.
type miss struct {
	*wire.Unresolved
	at int64
}

// missesOf groups the reported requests of the last day by provider and by caller, the newest first.
func missesOf(doc *Document, reports []*wire.Stats) map[subject][]miss {
	oldest := doc.GeneratedAt.Add(-wire.HistorySpan).UnixMicro()
	var all []miss
	for _, report := range reports {
		if report.Outcomes == nil {
			continue
		}
		for _, u := range report.Outcomes.Unresolved {
			for _, at := range u.At {
				all = append(all, miss{&u, at})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b miss) int { return cmp.Compare(b.at, a.at) })
	groups := map[subject][]miss{}
	for _, m := range all {
		_, exists := doc.Providers[m.Provider]
		if m.at > oldest && (exists || m.Provider == NoProvider) {
			for _, s := range []subject{{ofProvider, m.Provider}, {ofCaller, m.Caller}} {
				groups[s] = append(groups[s], m)
			}
		}
	}
	return groups
}

// lasting is the newest request after servedAt that is no stray one, or nil.
func lasting(misses []miss, servedAt int64) *miss {
	counts := map[string]int{}
	for _, m := range misses {
		if m.at > servedAt {
			counts[m.Cause]++
		}
	}
	for i, m := range misses {
		if counts[m.Cause] >= wire.MaxReportedTimes || counts[m.Cause] > 0 && !canBeStray(m.Cause) {
			return &misses[i]
		}
	}
	return nil
}

// recurringUnknownCaller is the newest request of an unknown caller that keeps coming, or nil. Such
// a caller has no name under which it could be served, so it counts until it has missed two turns.
func recurringUnknownCaller(misses []miss, now time.Time) *miss {
	unknown := slices.DeleteFunc(slices.Clone(misses), func(m miss) bool { return m.Cause != "unknown_caller" })
	if len(unknown) < 3 {
		return nil
	}
	twoTurns := unknown[0].at - unknown[2].at
	if twoTurns > time.Hour.Microseconds() || now.UnixMicro()-unknown[0].at > twoTurns {
		return nil
	}
	return &unknown[0]
}

// describeUnresolved finds the providers and callers whose last requests were not served. While
// some requests of the last seconds were served, their rates decide: the very last one is chance.
func (d *Document) describeUnresolved(reports []*wire.Stats, served *Successes) {
	misses := missesOf(d, reports)
	for _, name := range slices.Sorted(maps.Keys(d.Providers)) {
		p, s := d.Providers[name], subject{ofProvider, name}
		if m := lasting(misses[s], served.at[s]); m != nil && p.Outcomes.Served == 0 {
			d.addUnresolved(m)
			p.UnresolvedCause = m.Cause
			d.Providers[name] = p
		}
		if m := recurringUnknownCaller(misses[s], d.GeneratedAt); m != nil {
			d.addUnresolved(m)
		}
	}
	for i := range d.Callers {
		c := &d.Callers[i]
		s := subject{ofCaller, c.Name}
		if c.Outcomes.Served == 0 {
			d.describeUnresolvedCaller(c, misses[s], served.at[s])
		}
	}
	unrouted := subject{ofProvider, NoProvider}
	if m := lasting(misses[unrouted], served.at[unrouted]); m != nil && d.Outcomes.Served == 0 {
		d.addUnresolved(m)
	}
}

// describeUnresolvedCaller names the caller at each provider that has not served it.
func (d *Document) describeUnresolvedCaller(c *Caller, misses []miss, servedAt int64) {
	for m := lasting(misses, servedAt); m != nil; m = lasting(misses, servedAt) {
		entry := d.addUnresolved(m)
		entry.Callers = append(entry.Callers, c.Name)
		c.UnresolvedCause = cmp.Or(c.UnresolvedCause, m.Cause)
		misses = slices.DeleteFunc(misses, func(other miss) bool { return other.Provider == entry.Provider })
	}
}

// addUnresolved returns the entry for the provider and cause of m.
func (d *Document) addUnresolved(m *miss) *Attention {
	i := indexOfCause(d.Unresolved, m.Provider, m.Cause)
	if i < 0 {
		i = len(d.Unresolved)
		words := Describe(m.Cause)
		d.Unresolved = append(d.Unresolved, Attention{Provider: m.Provider, Class: m.Class, Cause: m.Cause, Status: m.Status, Text: words.Text, Remedy: words.Remedy})
	}
	entry := &d.Unresolved[i]
	if at := fromMicroseconds(m.at); at.After(entry.LastAt) {
		entry.LastAt = at
	}
	return entry
}

func indexOfCause(all []Attention, provider, cause string) int {
	return slices.IndexFunc(all, func(a Attention) bool { return a.Provider == provider && a.Cause == cause })
}
