package statusview

import (
	"slices"
	"strings"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

// How bad something is. The words are also classes of the style sheet, which
// gives each of them a colour and a shape.
const (
	ok   = "ok"
	warn = "warn"
	bad  = "bad"
)

// note is something that an operator would want to know first.
type note struct {
	Level           string
	What            string   // "Breaker open"
	Who             string   // "zerion, alchemy"
	Link            string   // to the place on the page that has the details
	Effects         []string // what callers experience because of it
	Remedy, Command string
}

// maxNames is how many names a note spells out.
const maxNames = 6

// notes are the document's problems and advice in the language. Advice does not count for the headline.
func (lang *language) notes(doc *status.Document) (problems, advice []note) {
	urgent, others := glance.Problems(doc, doc.FindProblems())
	for _, p := range urgent {
		problems = append(problems, lang.note(doc, &p))
	}
	slices.SortStableFunc(problems, func(a, b note) int { return strings.Compare(a.Level, b.Level) }) // bad, then warn
	for _, p := range others {
		n := lang.note(doc, &p)
		if !glance.IsConditional(&p) {
			n.What = lang.say("Advice: %s", n.What)
		}
		advice = append(advice, n)
	}
	return problems, advice
}

func (lang *language) note(doc *status.Document, p *status.Problem) note {
	n := note{Level: p.Level, What: lang.say(p.Text), Who: lang.who(doc, p), Link: problemLink(p), Remedy: lang.remedy(p), Command: p.Command}
	if p.Kind == "node_gone" && liveNodesServeAll(doc) {
		n.Level = warn
		n.Effects = append(n.Effects, lang.say("No request is refused or fails at the other nodes."))
	}
	for _, a := range p.Effects[:min(len(p.Effects), maxNames)] {
		n.Effects = append(n.Effects, lang.effect(doc, &a))
	}
	for _, node := range p.Subjects[:min(len(p.Subjects), maxNames)] {
		if p.Kind == "node_gone" && slices.ContainsFunc(doc.Withheld, func(w status.Withheld) bool { return w.Node == node }) {
			n.Effects = append(n.Effects, lang.say("%s: %s", lang.say("Share withheld for a silent node"), lang.withheld(doc, node)))
		}
	}
	if len(p.Nodes) > 0 {
		n.Effects = append(n.Effects, lang.say("Affected nodes: %s.", lang.list(p.Nodes)))
	}
	return n
}

// liveNodesServeAll reports whether a node is live, and no request is refused or fails. A stale
// response can stand in for either.
func liveNodesServeAll(doc *status.Document) bool {
	hasLiveNode := slices.ContainsFunc(doc.Nodes, func(n status.Node) bool { return n.State == status.Live })
	return hasLiveNode && doc.Outcomes.Refused+doc.Outcomes.Failed+glance.StalePerSecond(doc) == 0
}

// remedy translates a signal's hint separately, because one that the operator wrote has no translation.
func (lang *language) remedy(p *status.Problem) string {
	general := status.Describe("not_in_plan").Remedy
	if hint, hasHint := strings.CutSuffix(p.Remedy, " "+general); hasHint {
		return lang.say(hint) + " " + lang.say(general)
	}
	return lang.say(p.Remedy)
}

func (lang *language) who(doc *status.Document, p *status.Problem) string {
	switch p.Kind {
	case "share_withheld":
		return lang.withheld(doc, p.Subjects[0])
	case "store_incomplete":
		return lang.list(lang.lacking(doc))
	case "demand_above_limit", "long_waits":
		if rate := doc.Providers[p.Subjects[0]].NeededRate; rate > 0 {
			return lang.say("%s (about %s requests a second would serve the demand)", p.Subjects[0], lang.count(int64(rate)))
		}
	case "too_few_slots":
		return lang.say("%s (%s would refuse requests)", lang.list(p.Subjects), lang.plural(len(p.Nodes), "node"))
	}
	return strings.TrimSpace(lang.list(p.Subjects) + " " + p.Detail)
}

// withheld says what a silent node holds.
func (lang *language) withheld(doc *status.Document, node string) string {
	var shares []string
	for _, w := range doc.Withheld {
		if w.Node == node {
			shares = append(shares, lang.say("%s (%s, free in %s)", w.Limit, lang.percent(w.Ratio), lang.wholeSpan(int64(w.EndsInSeconds)*1000)))
		}
	}
	return lang.say("%s holds %s", node, lang.list(shares))
}

// controllers says what each controller does, and whether each store has everything.
func (lang *language) controllers(doc *status.Document) (all []note) {
	for _, c := range doc.Controllers {
		does := lang.say("stands by")
		if c.Leads {
			does = lang.say("leads")
		}
		does = lang.join(does, lang.say("since %s", lang.ago(doc.GeneratedAt, c.Since)))
		all = append(all, note{Level: ok, What: c.Address, Who: lang.join(does, c.Version)})
	}
	for _, s := range doc.Stores {
		level := ok
		if s.State != status.StoreAgrees {
			level = warn
		}
		all = append(all, note{Level: level, What: lang.say("store %s", s.Server), Who: lang.storeText(s)})
	}
	return all
}

func (lang *language) storeText(s status.Store) string {
	if s.State == status.StoreBehind && s.Behind > 1 {
		return lang.say("lacks the last %s changes", revision(s.Behind))
	}
	return lang.say(s.Text())
}

// lacking names the stores that do not have everything.
func (lang *language) lacking(doc *status.Document) (who []string) {
	for _, s := range doc.Stores {
		if s.State != status.StoreAgrees {
			who = append(who, s.Server+" "+lang.storeText(s))
		}
	}
	return who
}

// list spells out the first names.
func (lang *language) list(who []string) string {
	more := ""
	if len(who) > maxNames {
		more = " " + lang.say("and %s more", lang.count(int64(len(who)-maxNames)))
		who = who[:maxNames]
	}
	return strings.Join(who, lang.names) + more
}

// headline sums the notes up in a few words.
func (lang *language) headline(found []note) (level, text string) {
	if len(found) == 0 {
		return ok, lang.say("Everything works")
	}
	level = warn
	for _, n := range found {
		if n.Level == bad {
			level = bad
		}
	}
	if len(found) == 1 {
		return level, lang.say("1 thing needs attention")
	}
	return level, lang.say("%s things need attention", lang.count(int64(len(found))))
}
