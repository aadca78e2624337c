package glance

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/status"
)

// Each list has the kinds of problems that one incident causes together, the most informative first.
var (
	outageKinds   = []string{"breaker_open", "breaker_half_open", "breaker_open_on_nodes", "upstream_unresponsive", "upstream_replaced", "route_failing", "attempts_fail"}
	lostNodeKinds = []string{"node_gone", "share_withheld", "node_silent"}
)

// Problems returns one problem for each incident, and the advice. all are the document's problems.
func Problems(doc *status.Document, all []status.Problem) (problems, advice []status.Problem) {
	for _, p := range merge(merge(all, outageKinds), lostNodeKinds) {
		p.Effects = slices.Clone(p.Effects)
		for i := range p.Effects {
			p.Effects[i].Ratio = presentRatio(doc, &p.Effects[i])
		}
		isQueue := p.Kind == "long_waits" || p.Kind == "waits_at_cap"
		if isQueue && len(p.Effects) == 0 && QueueServesAll(new(doc.Providers[p.Subjects[0]])) {
			p.Level, p.Text = status.LevelInfo, "If this queue grows, requests may be refused; so far they only wait"
			advice = append(advice, p)
			continue
		}
		problems = append(problems, p)
	}
	return problems, append(advice, doc.Advice...)
}

// presentRatio is the share of a cause in the last ten seconds, which the provider's facts cover too.
// It is 0 beside stale responses, because nodes do not count those by cause.
func presentRatio(doc *status.Document, a *status.Attention) float64 {
	p := new(doc.Providers[a.Provider])
	if IsCoveredByCache(doc, a) {
		return 0
	}
	return fraction(rateOf(p, a.Cause), p.Outcomes.Total())
}

// QueueServesAll reports whether no request is refused by a limit, or given up by its caller.
// A stale response can stand in for a refusal.
func QueueServesAll(p *status.Provider) bool {
	return p.StalePerSecond+rateOf(p, "plan_rate", "per_provider", "max_concurrent", "no_share", "client_gone", "client_gone_queued") == 0
}

// IsConditional reports whether a piece of advice is about a possible failure, and so needs no label.
func IsConditional(advice *status.Problem) bool { return strings.HasPrefix(advice.Text, "If ") }

// merge leaves each subject only in the first of the kinds that names it, together with its effects.
func merge(all []status.Problem, kinds []string) []status.Problem {
	merged := slices.Clone(all)
	owners := map[string]*status.Problem{}
	for _, kind := range kinds {
		for i := range merged {
			if merged[i].Kind == kind {
				claimSubjects(&merged[i], owners)
			}
		}
	}
	for i := range merged {
		moveOutageEffects(&merged[i], owners)
	}
	merged = slices.DeleteFunc(merged, func(p status.Problem) bool {
		isMergeable := slices.Contains(kinds, p.Kind) || p.Kind == "not_served"
		return isMergeable && len(p.Subjects)+len(p.Effects) == 0
	})
	slices.SortStableFunc(merged, func(a, b status.Problem) int { return cmp.Compare(a.Level, b.Level) }) // bad, then warn
	return merged
}

func claimSubjects(p *status.Problem, owners map[string]*status.Problem) {
	p.Subjects = slices.DeleteFunc(slices.Clone(p.Subjects), func(subject string) bool { return owners[subject] != nil })
	for _, subject := range p.Subjects {
		owners[subject] = p
	}
}

// moveOutageEffects gives the failed requests of a provider to the problem that stands for its outage.
func moveOutageEffects(p *status.Problem, owners map[string]*status.Problem) {
	var kept []status.Attention
	for _, a := range p.Effects {
		owner := owners[a.Provider]
		isOfOutage := isProviderFailure(&a) || a.Cause == "circuit_breaker" || a.Cause == "client_gone"
		if !isOfOutage || owner == nil || owner == p || owner.About != "provider" {
			kept = append(kept, a)
			continue
		}
		owner.Effects = append(slices.Clip(owner.Effects), a)
		if a.Level == status.LevelBad {
			owner.Level = status.LevelBad
		}
		if p.Kind == "not_served" { // Its command may name the provider that has moved.
			p.Command = ""
		}
	}
	p.Effects = kept
	if p.Kind == "not_served" && p.Command == "" && len(kept) > 0 {
		p.Command = status.Describe(kept[0].Cause).CommandFor(kept[0].Provider, "")
	}
}

func isProviderFailure(a *status.Attention) bool {
	return a.Cause == "provider_error" || a.Cause == "timeout" || a.Cause == "connection"
}

// IsCoveredByCache reports whether callers got stale responses in place of some of these failures.
// Nodes report such a failure without a status code.
func IsCoveredByCache(doc *status.Document, a *status.Attention) bool {
	return isProviderFailure(a) && (a.Status == 0 || doc.Providers[a.Provider].StalePerSecond > 0)
}

// IsPast reports whether the provider's callers get fresh responses again.
func IsPast(doc *status.Document, a *status.Attention) bool {
	p := doc.Providers[a.Provider]
	const rateSpan = 10 * time.Second // The rates can lack the requests of the last moment.
	if p.State == "open" || doc.GeneratedAt.Sub(a.LastAt) < rateSpan {
		return false
	}
	return p.Outcomes.Served > 0 && p.Outcomes.Unserved()+p.StalePerSecond == 0
}
