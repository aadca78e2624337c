package statusview

import (
	"slices"
	"strings"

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

	subjects, causes []string // see advice
}

// maxNames is how many names a note spells out.
const maxNames = 6

// notes finds what is wrong, worst first; none is good news.
func (lang *language) notes(doc *status.Document, names []string) []note {
	var found []note
	providers := func(level, what string, match func(p *status.Provider) bool) {
		var who []string
		for _, name := range names {
			if p := doc.Providers[name]; match(&p) {
				who = append(who, name)
			}
		}
		found = lang.appendNote(found, level, what, who)
	}
	nodes := func(level, what string, match func(n *status.Node) bool) {
		var who []string
		for i := range doc.Nodes {
			if match(&doc.Nodes[i]) {
				who = append(who, doc.Nodes[i].ID)
			}
		}
		found = lang.appendNote(found, level, what, who)
	}
	here := func(n *status.Node) bool { return n.State != status.Gone }

	if len(doc.Nodes) == 0 {
		found = append(found, lang.newNote(bad, "No node has joined", ""))
	}
	if problem := doc.Config.FileProblem; problem != "" {
		found = append(found, lang.newNote(warn, "Edit of the configuration file not applied", problem))
	}
	providers(bad, "Breaker open", func(p *status.Provider) bool { return p.State == "open" && p.Breaker.Forced == nil })
	providers(bad, "Breaker held open", func(p *status.Provider) bool { return p.State == "open" && p.Breaker.Forced != nil })
	providers(bad, "API key missing", func(p *status.Provider) bool { return p.KeyState() == status.KeyMissing })
	providers(bad, "No account can serve", func(p *status.Provider) bool { return isUnserved(p) && !slices.ContainsFunc(p.Accounts, hasOwnNote) })
	nodes(bad, "Node gone", func(n *status.Node) bool { return !here(n) && !n.Left })
	nodes(bad, "Refusing limited traffic, no lease", func(n *status.Node) bool { return here(n) && n.Mode == status.ClosedMode })
	found = append(found, lang.withheld(doc)...)
	found = lang.appendNote(found, warn, "Rate limit reached", refusing(doc))
	found = lang.appendNote(found, warn, "Breaker of an account open", accounts(doc, names, (*status.Account).IsOpen))
	found = lang.appendNote(found, warn, "Quota of the account spent", accounts(doc, names, func(a *status.Account) bool { return a.State == status.AccountSpent }))
	found = lang.appendNote(found, warn, "Budget of a caller spent", spentBudgets(doc))
	found = lang.appendNote(found, warn, "Account throttled", accounts(doc, names, func(a *status.Account) bool { return a.State == status.AccountThrottled }))
	found = lang.appendNote(found, warn, "Units of lost nodes are unaccounted", accounts(doc, names, func(a *status.Account) bool { return a.State == status.AccountUnaccounted }))
	found = append(found, lang.runningOut(doc, names)...)
	found = append(found, lang.statedLimits(doc, names)...)
	found = lang.appendNote(found, warn, "Account without a key", accounts(doc, names, func(a *status.Account) bool { return a.State == status.AccountNoKey && !a.HasRejectedKey() }))
	found = lang.appendNote(found, warn, "API key rejected by the provider", rejectedKeys(doc, names))
	found = lang.appendNote(found, warn, "Upstream on another chain, not used", wrongChains(doc, names))
	providers(warn, "Combining ids is paused", func(p *status.Provider) bool { return len(p.ItemBackOffs) > 0 })
	providers(warn, "Breaker open on single nodes", func(p *status.Provider) bool { return p.State == "closed" && len(p.OpenOn) > 0 })
	providers(warn, "Many attempts fail", func(p *status.Provider) bool { return p.State == "closed" && p.SuccessRatio < healthy })
	providers(warn, "Breaker half open", func(p *status.Provider) bool { return p.State == "half_open" })
	providers(warn, "Breaker held closed", func(p *status.Provider) bool {
		return p.Breaker.Forced != nil && p.Breaker.Forced.State == "closed"
	})
	nodes(warn, "Node silent", func(n *status.Node) bool { return n.State == status.Suspect })
	nodes(warn, "Node draining", func(n *status.Node) bool { return n.State == status.Draining })
	nodes(warn, "Holding its last share, does not hear the leader", func(n *status.Node) bool { return here(n) && n.Mode == status.Holding })
	nodes(warn, "Node runs an old configuration", func(n *status.Node) bool {
		return here(n) && n.Revision != doc.Config.Revision
	})
	found = lang.appendNote(found, warn, "Store not complete", lang.lacking(doc))
	for i := range found {
		if found[i].stopsProvider(doc) {
			found[i].Level = bad
		}
	}
	return lang.withUnserved(found, doc.Attention)
}

// hasOwnNote reports whether a more exact note says why the account does not serve.
func hasOwnNote(a status.Account) bool {
	return a.State == status.AccountSpent || a.State == status.AccountNoKey
}

// stopsProvider reports whether the note says why a provider has no account left that serves.
func (n *note) stopsProvider(doc *status.Document) bool {
	return (slices.Contains(n.causes, "quota") || slices.Contains(n.causes, "no_key")) && slices.ContainsFunc(n.subjects, func(subject string) bool {
		name, _, _ := strings.Cut(subject, "/")
		p := doc.Providers[name]
		return isUnserved(&p)
	})
}

func spentBudgets(doc *status.Document) (who []string) {
	for _, b := range doc.Budgets {
		if isSpent(b) {
			who = append(who, b.Caller+"/"+b.Provider)
		}
	}
	return who
}

// statedLimits has a note for the accounts that the provider holds to less than is configured, and one
// with the commands that adopt higher limits.
func (lang *language) statedLimits(doc *status.Document, names []string) []note {
	var commands []string
	capped := accounts(doc, names, func(a *status.Account) (lower bool) {
		for _, w := range a.Windows {
			if w.Stated.IsHigher() && !slices.Contains(commands, w.Stated.Adopt) {
				commands = append(commands, w.Stated.Adopt)
			}
			lower = lower || w.Stated != nil && !w.Stated.IsHigher()
		}
		return lower
	})
	found := lang.appendNote(nil, warn, "The provider states a lower limit than is configured", capped)
	return lang.appendNote(found, warn, "The provider states a higher limit; to use it", commands)
}

func wrongChains(doc *status.Document, names []string) (upstreams []string) {
	for _, name := range names {
		if c := doc.Providers[name].Chain; c != nil {
			upstreams = append(upstreams, c.WrongChain...)
		}
	}
	return upstreams
}

// withheld has a note for each of the first silent nodes that hold a share.
func (lang *language) withheld(doc *status.Document) (found []note) {
	shares := make(map[string][]string)
	for _, w := range doc.Withheld {
		shares[w.Node] = append(shares[w.Node], lang.say("%s (%s, free in %s)", w.Limit, lang.percent(w.Ratio), lang.wholeSpan(int64(w.EndsInSeconds)*1000)))
	}
	for _, n := range doc.Nodes {
		if len(shares[n.ID]) == 0 || len(found) == maxNames {
			continue
		}
		one := lang.newNote(warn, "Share withheld for a silent node", lang.say("%s holds %s", n.ID, lang.list(shares[n.ID])))
		one.Command = "apiproxy nodes forget " + n.ID
		found = append(found, one)
	}
	return found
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

func (lang *language) appendNote(found []note, level, what string, who []string) []note {
	if len(who) == 0 {
		return found
	}
	return append(found, lang.newNote(level, what, lang.list(who), who...))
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

// accounts names those that match.
func accounts(doc *status.Document, providers []string, match func(*status.Account) bool) (who []string) {
	for _, name := range providers {
		for _, a := range doc.Providers[name].Accounts {
			if match(&a) {
				who = append(who, name+"/"+a.Name)
			}
		}
	}
	return who
}

// rejectedKeys names those that providers do not accept.
func rejectedKeys(doc *status.Document, providers []string) (who []string) {
	for _, name := range providers {
		for _, a := range doc.Providers[name].Accounts {
			for _, k := range a.Keys {
				if k.State == status.KeyRejected {
					who = append(who, name+"/"+a.Name+"/"+k.Name)
				}
			}
		}
	}
	return who
}

// refusing names the limits that refuse requests now.
func refusing(doc *status.Document) (who []string) {
	for _, l := range doc.AllLimits() {
		if l.RejectedPerSecond > 0 {
			who = append(who, l.Name)
		}
	}
	return who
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
