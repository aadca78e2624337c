package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// The levels of a problem.
const (
	LevelBad  = "bad"
	LevelWarn = "warn"
	LevelInfo = "info" // Only advice has this level.
)

// Problem is something that needs an operator's attention, or a piece of advice.
type Problem struct {
	Kind     string      `json:"kind" doc:"A stable identifier, such as breaker_open or quota_spent; not_served if only the effects are known."`
	Level    string      `json:"level" enum:"bad,warn,info" doc:"bad or warn for a problem, info for advice."`
	Text     string      `json:"text"`
	About    string      `json:"about" doc:"provider, caller, node, plan, store, config or requests."`
	Subjects []string    `json:"subjects,omitempty" doc:"The names of the affected resources, such as alchemy or alchemy/main."`
	Nodes    []string    `json:"nodes,omitempty" doc:"The ids of the nodes that it concerns at present."`
	Detail   string      `json:"detail,omitempty"`
	Effects  []Attention `json:"effects,omitempty" doc:"The problem's impact on callers."`
	Remedy   string      `json:"remedy,omitempty"`
	Command  string      `json:"command,omitempty"`
}

// finder collects the problems of a document.
type finder struct {
	doc   *Document
	names []string // of the providers, sorted
	found []Problem
}

// FindProblems computes Problems from the other fields. It is the only judge of what needs attention.
func (d *Document) FindProblems() []Problem {
	f := finder{doc: d, names: slices.Sorted(maps.Keys(d.Providers))}
	f.findOutages()
	f.findLimits()
	f.findDemand()
	f.findForecasts()
	f.findLowWindows()
	f.findRestoredTotals()
	f.findStatedLimits()
	f.findKeys()
	f.findUpstreams()
	f.findMembers()
	f.findDisks()
	f.findSlowController()
	f.findSharedCache()
	f.findTokensFile()
	f.findEscapableCallers()
	f.findAvoidableCosts()
	f.providers("plan_not_set", func(p *Provider) bool { return p.LacksPlan && p.Credential == KeyOK })
	f.findAdoptable()
	for i := range f.found {
		if f.found[i].stopsProvider(d) {
			f.found[i].Level = LevelBad
		}
	}
	states := len(f.found)
	f.findEffects()
	all := slices.Concat(f.found[states:], f.found[:states])
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Compare(a.Level, b.Level) }) // bad, then warn
	return all
}

// add adds a problem if it has subjects.
func (f *finder) add(kind string, subjects []string) {
	if len(subjects) > 0 {
		f.found = append(f.found, newProblem(kind, subjects...))
	}
}

func (f *finder) providers(kind string, match func(*Provider) bool) {
	var who []string
	var p Provider
	for _, name := range f.names {
		p = f.doc.Providers[name]
		if match(&p) {
			who = append(who, name)
		}
	}
	f.add(kind, who)
}

func (f *finder) accounts(kind string, match func(*Account) bool) {
	var who []string
	for _, name := range f.names {
		all := f.doc.Providers[name].Accounts
		for i := range all {
			if match(&all[i]) {
				who = append(who, name+"/"+all[i].Name)
			}
		}
	}
	f.add(kind, who)
}

func (f *finder) nodes(kind string, match func(*Node) bool) {
	var who []string
	for i := range f.doc.Nodes {
		if match(&f.doc.Nodes[i]) {
			who = append(who, f.doc.Nodes[i].ID)
		}
	}
	f.add(kind, who)
}

// stopsProvider reports whether the problem says why a provider has no account left that serves.
func (p *Problem) stopsProvider(doc *Document) bool {
	causes := advices[p.Kind].causes
	return (slices.Contains(causes, "quota") || slices.Contains(causes, "no_key")) && slices.ContainsFunc(p.Subjects, func(subject string) bool {
		name, _, _ := strings.Cut(subject, "/")
		provider := doc.Providers[name]
		return provider.HasNoServingAccount()
	})
}

// findEffects adds what callers experience.
func (f *finder) findEffects() {
	all := slices.Concat(f.doc.Attention, f.doc.Unresolved)
	slices.SortStableFunc(all, func(a, b Attention) int { return b.LastAt.Compare(a.LastAt) })
	for _, a := range all {
		f.addEffect(a)
	}
}

// addEffect adds a to the problem that explains it, or as a problem of its own.
func (f *finder) addEffect(a Attention) {
	i := slices.IndexFunc(f.found, func(p Problem) bool { return p.explains(&a) })
	if i < 0 {
		i = len(f.found)
		f.found = append(f.found, notServed(f.doc.GeneratedAt, &a))
	}
	p := &f.found[i]
	p.Level = worse(p.Level, a.Level)
	if j := indexOfCause(p.Effects, a.Provider, a.Cause); j >= 0 {
		callers := slices.Concat(p.Effects[j].Callers, a.Callers)
		slices.Sort(callers)
		p.Effects[j].Callers = slices.Compact(callers)
		return
	}
	p.Effects = append(p.Effects, a)
	if p.Kind == kindNotServed && a.Window != "" {
		p.Detail = strings.TrimPrefix(p.Detail+", "+a.Provider+" ("+a.Window+")", ", ")
	}
}

const kindNotServed = "not_served"

func notServed(now time.Time, a *Attention) Problem {
	d, caller := Describe(a.Cause), ""
	if len(a.Callers) > 0 {
		caller = a.Callers[0]
	}
	return Problem{Kind: kindNotServed, Level: LevelWarn, Text: a.textAt(now), About: "requests", Remedy: a.remedy(), Command: d.CommandFor(a.Provider, caller)}
}

// explains reports whether the problem is about the state that causes a.
func (p *Problem) explains(a *Attention) bool {
	if p.Kind == kindNotServed {
		return p.Effects[0].Cause == a.Cause && p.Remedy == a.remedy()
	}
	if !slices.Contains(advices[p.Kind].causes, a.Cause) {
		return false
	}
	// A problem without subjects, such as a slow controller, concerns every provider.
	return len(p.Subjects) == 0 || slices.ContainsFunc(p.Subjects, func(subject string) bool {
		name, rest, _ := strings.Cut(subject, "/")
		switch a.Cause {
		case "global", "per_ip":
			return name == a.Cause
		case "disk":
			return true // A disk stops the requests of every provider.
		case "budget":
			return rest == a.Provider && (a.Callers == nil || slices.Contains(a.Callers, name))
		}
		return name == a.Provider
	})
}
