package statusview

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"apiproxy.internal/shared/status"
)

// advice is where a note leads, and what to do about it.
type advice struct {
	place   string // "provider" or "caller" for the first subject's own place; else the id of a section
	remedy  string
	command string   // SUBJECT stands for the first subject.
	causes  []string // of unserved requests that the note explains; the first one lends it a missing remedy
}

// advices are by the English title of the note.
var advices = map[string]advice{
	"No node has joined":                                   {"h-nodes", "Start a node, and check that it can reach the controller.", "", nil},
	"Breaker open":                                         {"provider", "", "", []string{"circuit_breaker"}},
	"Breaker held open":                                    {"provider", "An operator has stopped all requests to the provider. Release the breaker when the reason is gone.", "apiproxy breaker auto SUBJECT", []string{"circuit_breaker"}},
	"API key missing":                                      {"provider", "", "apiproxy providers test SUBJECT", []string{"no_key"}},
	"No account can serve":                                 {"provider", "", "apiproxy accounts", []string{"no_account"}},
	"Node gone":                                            {"h-nodes", "Restart the node. If it is gone for good, tell the controller.", "apiproxy nodes forget SUBJECT", nil},
	"Refusing limited traffic, no lease":                   {"h-nodes", "", "", []string{"no_share"}},
	"Share withheld for a silent node":                     {"h-nodes", "The other nodes cannot use this part of the limit. Restart the node. If it no longer runs, free its share.", "", nil},
	"Rate limit reached":                                   {"provider", "", "apiproxy limits set SUBJECT RATE", []string{"global", "per_ip", "per_provider"}},
	"Breaker of an account open":                           {"provider", "", "", []string{"circuit_breaker"}},
	"Quota of the account spent":                           {"provider", "", "", []string{"quota"}},
	"Budget of a caller spent":                             {"caller", "", "", []string{"budget"}},
	"Account throttled":                                    {"provider", "", "", []string{"throttled"}},
	"Units of lost nodes are unaccounted":                  {"provider", "Nobody knows how much a lost node has spent. Look up the real usage in the provider's dashboard, and enter it.", "apiproxy accounts used SUBJECT WINDOW UNITS", nil},
	"Quota runs out early":                                 {"provider", "Give the largest callers a budget, cache more, or buy more quota.", "", nil},
	"The provider states a lower limit than is configured": {"provider", "The lower limit is in force. Choose the plan that matches your contract.", "", nil},
	"The provider states a higher limit; to use it":        {"h-providers", "", "", nil},
	"Account without a key":                                {"provider", "", "", []string{"no_key"}},
	"API key rejected by the provider":                     {"provider", "Replace the key and restart the nodes. If the key is valid again, enable it.", "apiproxy keys enable SUBJECT", []string{"no_key", "credential"}},
	"Combining ids is paused":                              {"provider", "The provider rejected a request with added ids. If this repeats, lower max_ids or max_url_length in cache_items.", "", nil},
	"Upstream on another chain, not used":                  {"provider", "Correct the upstream of this account.", "", nil},
	"Breaker open on single nodes":                         {"provider", "Check the network between these nodes and the provider.", "", []string{"circuit_breaker"}},
	"Many attempts fail":                                   {"provider", "", "", []string{"provider_error", "timeout", "connection"}},
	"Breaker half open":                                    {"provider", "The proxy is trying the provider again after failures. Wait for the result.", "", []string{"circuit_breaker"}},
	"Breaker held closed":                                  {"provider", "Release the breaker when the reason is gone.", "apiproxy breaker auto SUBJECT", nil},
	"Node silent":                                          {"h-nodes", "Check that the node runs and can reach the controller.", "", nil},
	"Node draining":                                        {"h-nodes", "The node is stopping, or an operator has taken it out of service.", "apiproxy nodes resume SUBJECT", nil},
	"Holding its last share, does not hear the leader":     {"h-nodes", "", "", []string{"no_share"}},
	"Node runs an old configuration":                       {"h-nodes", "The node's error log says why it has not applied the newest revision. Correct that, or restore the previous revision.", "", nil},
	"Store not complete":                                   {"h-controllers", "Check that this NATS server runs and can reach the others.", "", nil},
	"Newer version of a preset":                            {"provider", "Adopt it. Your own changes stay.", "apiproxy config adopt", nil},
	"Preset not recorded":                                  {"provider", "If the provider has this preset, name it to get its newer settings. Your own changes stay.", "", nil},
	"Newer version of a plan":                              {"h-providers", "Adopt it. Your own changes stay.", "apiproxy config adopt", nil},
	"Edit of the configuration file not applied":           {"summary", "The previous configuration is still in force. Check the edit, then run apiproxy reload.", "apiproxy reload --dry-run", nil},
}

// newNote is a note with its advice. subjects are names such as "alchemy" or "alchemy/main".
func (lang *language) newNote(level, what, who string, subjects ...string) note {
	a, first := advices[what], ""
	if len(subjects) > 0 {
		first = subjects[0]
	}
	if a.remedy == "" && a.causes != nil {
		a.remedy = status.Describe(a.causes[0]).Remedy
	}
	name, _, _ := strings.Cut(first, "/")
	return note{
		Level: level, What: lang.say(what), Who: who, Link: link(a.place, name),
		Remedy: lang.say(a.remedy), Command: strings.ReplaceAll(a.command, "SUBJECT", first),
		subjects: subjects, causes: a.causes,
	}
}

func link(place, name string) string {
	switch {
	case place == "provider" && (name == "global" || name == "per_ip"):
		return "#h-limits"
	case place == "provider" && name == status.NoProvider:
		return "#h-unserved"
	case place == "provider" || place == "caller":
		return "#" + place + "-" + url.PathEscape(name)
	}
	return "#" + place
}

// explains reports whether the note is about the state that causes a.
func (n *note) explains(a *status.Attention) bool {
	return slices.Contains(n.causes, a.Cause) && slices.ContainsFunc(n.subjects, func(subject string) bool {
		name, rest, _ := strings.Cut(subject, "/")
		switch a.Cause {
		case "global", "per_ip":
			return name == a.Cause
		case "budget":
			return rest == a.Provider && (a.Callers == nil || slices.Contains(a.Callers, name))
		}
		return name == a.Provider
	})
}

// withUnserved adds what callers experience: to the note that explains it, or as a note of its own.
func (lang *language) withUnserved(found []note, all []status.Attention) []note {
	var own []note
	for i := range all {
		a := &all[i]
		at := slices.IndexFunc(found, func(n note) bool { return n.explains(a) })
		if at >= 0 {
			found[at].Level = bad
			found[at].addEffect(lang.effect(a))
			continue
		}
		at = slices.IndexFunc(own, func(n note) bool { return n.causes[0] == a.Cause })
		if at < 0 {
			at = len(own)
			own = append(own, lang.unservedNote(a))
		}
		own[at].addEffect(lang.effect(a))
	}
	found = append(own, found...)
	slices.SortStableFunc(found, func(a, b note) int { return cmp.Compare(a.Level, b.Level) }) // bad, then warn
	return found
}

func (n *note) addEffect(text string) {
	if len(n.Effects) < maxNames {
		n.Effects = append(n.Effects, text)
	}
}

func (lang *language) unservedNote(a *status.Attention) note {
	d, caller, place := status.Describe(a.Cause), "", link("provider", a.Provider)
	if len(a.Callers) > 0 {
		caller = a.Callers[0]
	}
	switch {
	case a.Cause == "unknown_caller" || strings.HasPrefix(d.Command, "apiproxy explain "):
		place = "#h-unserved"
	case caller != "" && slices.Contains([]string{"budget", "caller_disabled", "unpriced"}, a.Cause):
		place = link("caller", caller)
	}
	return note{Level: bad, What: lang.say(d.Text), Link: place, Remedy: lang.say(d.Remedy), Command: d.CommandFor(a.Provider, caller), causes: []string{a.Cause}}
}

// effect is a sentence such as "alchemy: 50 % of requests refused by the proxy (429)".
func (lang *language) effect(a *status.Attention) string {
	class := lang.classText(a.Class, a.Status)
	text := lang.say("%s of the requests to %s: %s.", lang.wholePercent(a.Ratio), a.Provider, class)
	if a.Provider == status.NoProvider {
		text = lang.say("Requests that reach no provider: %s.", class)
	}
	if len(a.Callers) > 0 {
		text += " " + lang.say("Affected callers: %s.", lang.list(a.Callers))
	}
	return text
}
