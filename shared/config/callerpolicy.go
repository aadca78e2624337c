package config

import (
	"slices"
	"strconv"
	"strings"
)

// RequestRule is a rule of a caller's allow or deny. It fits the requests that fit all its
// conditions, which are those of a Cost.
type RequestRule struct {
	RPC         string     `json:"rpc,omitempty"`
	HTTPMethod  string     `json:"http_method,omitempty"`
	Path        string     `json:"path,omitempty"`
	Query       string     `json:"query,omitempty"`
	Header      string     `json:"header,omitempty"`
	RequestJSON *JSONMatch `json:"request_json,omitempty"`
}

// AsCost is the free cost rule with the same conditions.
func (r RequestRule) AsCost() Cost {
	return Cost{RPC: r.RPC, HTTPMethod: r.HTTPMethod, Path: r.Path, Query: r.Query, Header: r.Header, RequestJSON: r.RequestJSON}
}

// RefusesUnpriced reports whether the caller's unpriced requests to a provider are refused, because
// they would escape an enforced budget.
func (c *Caller) RefusesUnpriced(provider string) bool {
	for _, w := range c.Budgets[provider] {
		if !isOff(w.Enforce) {
			return !c.AllowUnpriced
		}
	}
	return false
}

// requestRules checks a caller's allow or deny.
func (r *report) requestRules(path string, byProvider map[string][]RequestRule, doc *Document) {
	for _, provider := range sortedKeys(byProvider) {
		rules, at := byProvider[provider], child(path, provider)
		p, known := doc.Providers[provider]
		switch {
		case !known:
			r.unknown(at, "provider", provider, doc.providerNames)
		case r.broken[at]:
		case len(rules) == 0 || len(rules) > MaxCosts:
			r.refuse(at, "needs 1 to "+strconv.Itoa(MaxCosts)+" rules", "write rules such as [{http_method: DELETE}]; to deny the caller a whole provider, use providers")
		default:
			roots := rootsOf(doc, provider)
			for i, rule := range rules {
				r.requestRule(item(at, i), rule, &p)
				r.rulePath(child(item(at, i), "path"), rule.Path, &p, roots)
			}
		}
	}
}

func (r *report) requestRule(path string, rule RequestRule, p *Provider) {
	if rule == (RequestRule{}) && !r.broken[path] {
		r.refuse(path, "has no condition", "write at least one of http_method, path, query, header, rpc and request_json")
	}
	if rule.RPC != "" && p.Protocol != ProtocolJSONRPC {
		r.refuse(child(path, "rpc"), "never matches: the provider does not have protocol: jsonrpc", "set that, or use request_json: {at: method, is: NAME}")
	}
	if m := rule.RequestJSON; m != nil {
		r.match(child(path, "request_json"), &m.TextMatch)
		r.bodyPath(child(child(path, "request_json"), "at"), m.At)
		hasStar := func(word string) bool { return strings.Contains(word, "*") }
		if slices.ContainsFunc(slices.Concat(m.Is.Texts(), m.Has.Texts()), hasStar) {
			r.warn(child(path, "request_json"), "has a * in is or has, where it is matched literally", "write matches for a pattern")
		}
	}
	r.patterns(path, rule.AsCost())
}

// restrictionEffects warns of allow, deny and providers that do not do what they seem to. The
// document has no problems.
func (r *report) restrictionEffects(doc *Document) {
	anonymous, escaped := doc.Caller(Anonymous), map[string]bool{}
	for _, name := range sortedKeys(doc.Callers) {
		c := doc.Callers[name]
		for _, provider := range doc.providerNames() {
			if !c.MayUse(provider) && c.Allow[provider] != nil {
				r.warn(child(child(child("callers", name), "allow"), provider), "has no effect: the caller may not use this provider", "add it to the caller's providers, or remove the rules")
			}
			if doc.Proxy.UnknownCallers != UnknownRefuse && anonymous.mayDoMore(c, provider) {
				escaped[provider] = true
			}
		}
	}
	if len(escaped) > 0 {
		r.warn("callers."+Anonymous, "can send requests that another caller is denied at "+strings.Join(sortedKeys(escaped), ", ")+": a caller that omits its token bypasses its allow, deny or providers",
			"set proxy.unknown_callers: refuse, or give anonymous the same rules or fewer providers")
	}
}

// mayDoMore reports whether c may send a request to a provider that other may not, as far as a
// comparison of single rules can tell.
func (c *Caller) mayDoMore(other *Caller, provider string) bool {
	switch {
	case !c.MayUse(provider):
		return false
	case !other.MayUse(provider):
		return true
	case other.Allow[provider] != nil && (c.Allow[provider] == nil || !coverAll(other.Allow[provider], c.Allow[provider])):
		return true
	}
	return slices.ContainsFunc(other.Deny[provider], func(denied RequestRule) bool {
		mayFit := func(allowed RequestRule) bool { return !allowed.excludes(denied) }
		allowed := c.Allow[provider] == nil || slices.ContainsFunc(c.Allow[provider], mayFit)
		return allowed && !coverAll(c.Deny[provider], []RequestRule{denied})
	})
}

// coverAll reports whether one of the wide rules fits all requests of each narrow one.
func coverAll(wide, narrow []RequestRule) bool {
	for _, n := range narrow {
		if !slices.ContainsFunc(wide, func(w RequestRule) bool { return w.AsCost().Patterns().covers(n.AsCost().Patterns()) }) {
			return false
		}
	}
	return true
}

// excludes reports whether the methods or paths of two rules show that no request fits both.
func (r RequestRule) excludes(other RequestRule) bool {
	differ := func(a, b string) bool {
		if strings.Contains(a, "*") && strings.Contains(b, "*") {
			a, _, _ = strings.Cut(a, "*")
			b, _, _ = strings.Cut(b, "*")
			return !strings.HasPrefix(a, b) && !strings.HasPrefix(b, a)
		}
		return !includes(a, b) && !includes(b, a)
	}
	a, b := r.AsCost().Patterns(), other.AsCost().Patterns()
	return differ(a.HTTPMethod, b.HTTPMethod) || differ(a.Path, b.Path) || differ(a.RPC, b.RPC)
}
