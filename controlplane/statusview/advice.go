package statusview

import (
	"net/url"
	"slices"
	"strings"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

// sections are the ids of the page's sections, by Problem.About.
var sections = map[string]string{"node": "h-nodes", "plan": "h-providers", "store": "h-controllers", "config": "summary"}

// problemLink leads to the place on the page that has the details.
func problemLink(p *status.Problem) string {
	if id, has := sections[p.About]; has {
		return "#" + id
	}
	if len(p.Subjects) > 0 {
		name, _, _ := strings.Cut(p.Subjects[0], "/")
		return link(p.About, name)
	}
	if len(p.Effects) == 0 {
		return ""
	}
	a := &p.Effects[0]
	switch {
	case a.Cause == "unknown_caller" || strings.HasPrefix(p.Command, "apiproxy explain "):
		return "#h-unserved"
	case len(a.Callers) > 0 && slices.Contains([]string{"budget", "caller_disabled", "unpriced"}, a.Cause):
		return link("caller", a.Callers[0])
	}
	return link("provider", a.Provider)
}

// link leads to a provider or a caller.
func link(place, name string) string {
	switch {
	case place == "provider" && (name == "global" || name == "per_ip"):
		return "#h-limits"
	case place == "provider" && name == status.NoProvider:
		return "#h-unserved"
	}
	return "#" + place + "-" + url.PathEscape(name)
}

// effect is a sentence such as "alchemy: 50 % of requests refused by the proxy (429)".
func (lang *language) effect(doc *status.Document, a *status.Attention) string {
	class := lang.classText(a.Class, a.Status)
	if glance.IsCoveredByCache(doc, a) {
		class = lang.say("failed at the provider; callers got a stale response where the cache had one")
	}
	var text string
	switch {
	case a.Provider == status.NoProvider:
		text = lang.say("Requests that reach no provider: %s.", class)
	case glance.IsPast(doc, a):
		text = lang.say("Earlier requests to %s: %s.", a.Provider, class)
	case a.Ratio > 0:
		text = lang.say("%s of the requests to %s in the last 10 s: %s.", lang.roundedPercent(a.Ratio), a.Provider, class)
	default:
		text = lang.say("Requests to %s: %s.", a.Provider, class)
	}
	if !a.LastAt.IsZero() {
		text += " " + lang.say("The last one was %s.", lang.ago(doc.GeneratedAt, a.LastAt))
	}
	if len(a.Callers) > 0 {
		text += " " + lang.say("Affected callers: %s.", lang.list(a.Callers))
	}
	return text
}
