package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// Attention is a cause for which requests of a provider or a caller are not served.
type Attention struct {
	Provider string   `json:"provider"`
	Callers  []string `json:"callers,omitempty" doc:"The callers that need attention for this cause."`
	Class    string   `json:"class"`
	Cause    string   `json:"cause"`
	Status   int      `json:"status,omitempty"`
	Ratio    float64  `json:"ratio" doc:"The fraction of the provider's recent requests with this cause; 0 in unresolved entries."`
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy"`

	LastAt time.Time `json:"last_at,omitzero" doc:"The time of the last affected request."`
	Window string    `json:"window,omitempty" doc:"The window that refused the last affected request."`
	Level  string    `json:"level,omitempty" enum:"bad,warn" doc:"bad if most requests are not served at present; warn otherwise."`
}

// threshold says from which number and share of a subject's requests some causes need attention.
type threshold struct {
	span   func(wire.Recent) int64
	counts func(*unserved) bool
	least  int64
	share  float64
}

func longSpan(r wire.Recent) int64  { return r.Long }
func shortSpan(r wire.Recent) int64 { return r.Short }

// mostlyUnserved makes a problem bad.
var mostlyUnserved = threshold{shortSpan, anyCause, 5, 0.5}

// thresholds have a short span too, so that a busy quarter of an hour does not hide a new incident.
var thresholds = []threshold{
	{longSpan, isRefusal, 3, 0.1},
	{longSpan, isFault, 5, 0.2},
	{longSpan, anyCause, 5, 0.5},
	{longSpan, hasLeftQueue, 20, 0.1}, // One closed page stays below that number.
	{shortSpan, isFault, 5, 0.2},
	mostlyUnserved,
}

func anyCause(*unserved) bool { return true }

func hasLeftQueue(u *unserved) bool { return u.Cause == causeLeftQueue }

// isFault excludes what is normal now and then, such as a 404.
func isFault(u *unserved) bool {
	return !slices.Contains([]string{"provider_4xx", "not_in_plan", "client_gone", causeLeftQueue, "no_provider", "bad_request", causeUnknown}, u.Cause)
}

// isRefusal includes those of the provider.
func isRefusal(u *unserved) bool { return isFault(u) && u.Class != ClassFailed }

// exceeding returns the newest entry of each main cause if the threshold is reached.
func (t threshold) exceeding(e *evidence) (main []*unserved) {
	var total, most int64
	byCause := map[string]int64{}
	for _, u := range e.unserved {
		if t.counts(u) {
			total += t.span(u.Count)
			byCause[u.Cause] += t.span(u.Count)
			most = max(most, byCause[u.Cause])
		}
	}
	if total < t.least || float64(total) < t.share*float64(t.span(e.requests)) {
		return nil
	}
	const minorCause = 5 // times rarer than the most frequent one
	for _, u := range e.unserved {
		isListed := slices.ContainsFunc(main, func(m *unserved) bool { return m.Cause == u.Cause && m.Provider == u.Provider })
		if !isListed && t.span(u.Count) > 0 && byCause[u.Cause]*minorCause >= most {
			main = append(main, u)
		}
	}
	return main
}

// describeAttention judges each provider and each caller by the same rule.
func (d *Document) describeAttention(all map[subject]*evidence) {
	for _, name := range append(slices.Sorted(maps.Keys(d.Providers)), NoProvider) {
		e := all[subject{ofProvider, name}]
		if e == nil {
			continue
		}
		frequent, last := d.judge(all, e, nil)
		if u := e.recurringUnknownCaller(d.GeneratedAt); u != nil {
			addAttention(&d.Unresolved, u, LevelBad, nil)
		}
		if p, exists := d.Providers[name]; exists {
			p.AttentionCause, p.UnresolvedCause = frequent, last
			d.Providers[name] = p
		}
	}
	for i := range d.Callers {
		c := &d.Callers[i]
		if e := all[subject{ofCaller, c.Name}]; e != nil {
			c.AttentionCause, c.UnresolvedCause = d.judge(all, e, []string{c.Name})
		}
	}
}

// judge adds the entries of one subject. It returns a frequent cause and that of its last requests,
// either of which may be empty.
func (d *Document) judge(all map[subject]*evidence, e *evidence, caller []string) (frequent, last string) {
	level := LevelWarn
	if mostlyUnserved.exceeding(e) != nil {
		level = LevelBad
	}
	for _, t := range thresholds {
		for _, u := range t.exceeding(e) {
			entry := addAttention(&d.Attention, u, level, caller)
			entry.Ratio = cmp.Or(entry.Ratio, all[subject{ofProvider, u.Provider}].share(u.Cause, t.span))
			frequent = cmp.Or(frequent, u.Cause)
		}
	}
	for _, u := range e.lastUnserved() {
		level = LevelWarn
		if u.last > e.servedAt {
			level = LevelBad
		}
		addAttention(&d.Unresolved, u, level, caller)
		last = cmp.Or(last, u.Cause)
	}
	return frequent, last
}

// addAttention returns the entry for the provider and cause of u.
func addAttention(list *[]Attention, u *unserved, level string, callers []string) *Attention {
	i := indexOfCause(*list, u.Provider, u.Cause)
	if i < 0 {
		i = len(*list)
		words := Describe(u.Cause)
		*list = append(*list, Attention{Provider: u.Provider, Class: u.Class, Cause: u.Cause, Level: level, Text: words.Text, Remedy: words.Remedy})
	}
	entry := &(*list)[i]
	entry.Level = worse(entry.Level, level)
	entry.Callers = slices.Compact(append(entry.Callers, callers...))
	if at := fromMicroseconds(u.last); at.After(entry.LastAt) {
		entry.LastAt, entry.Status, entry.Window = at, u.Status, u.windowName()
	}
	return entry
}

func worse(a, b string) string {
	if a == LevelWarn && b == LevelWarn {
		return LevelWarn
	}
	return LevelBad
}

func indexOfCause(all []Attention, provider, cause string) int {
	return slices.IndexFunc(all, func(a Attention) bool { return a.Provider == provider && a.Cause == cause })
}
