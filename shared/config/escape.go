package config

import (
	"reflect"
	"slices"
	"strings"
)

// A request without a known token belongs to Anonymous, so a caller could escape its restrictions by
// omitting its token. New input must therefore say what becomes of such requests. A stored document
// that does not say it keeps its meaning, because refusing them would cut off running applications.

const escapeRemedy = "first set proxy.unknown_callers to refuse, or to allow if requests without a token may go on; or add a caller anonymous with restrictions of its own"

// decidesOnUnknown reports whether the document says what becomes of requests without a known token.
func (d *Document) decidesOnUnknown() bool {
	return d.Proxy.UnknownCallers != "" || d.Callers[Anonymous] != nil
}

// ServesAnonymous reports whether a request without a known token can reach a provider.
func (d *Document) ServesAnonymous() bool {
	anonymous := d.Callers[Anonymous]
	mayUseNone := anonymous != nil && anonymous.Providers != nil && len(*anonymous.Providers) == 0
	return d.Proxy.UnknownCallers != UnknownRefuse && !mayUseNone
}

// EscapableCallers names the restricted callers of a document that does not say what becomes of
// requests without a token, sorted.
func (d *Document) EscapableCallers() []string {
	if d.decidesOnUnknown() {
		return nil
	}
	return slices.DeleteFunc(sortedKeys(d.Callers), func(name string) bool { return d.Callers[name].addedRestriction(&Caller{}, nil) == "" })
}

// EscapableRestrictions refuses, as Problems, a change that adds a restriction which its caller can
// escape, or that takes back the setting which prevents this. before is nil at a first start.
func EscapableRestrictions(before, after *Document) error {
	escapable := after.EscapableCallers()
	if len(escapable) == 0 {
		return nil
	}
	if before == nil {
		before = &Document{}
	}
	if before.Proxy.UnknownCallers != "" {
		return Problems{{
			Path:    "proxy.unknown_callers",
			Message: "is needed while callers have restrictions, which they could escape by omitting their tokens: " + strings.Join(escapable, ", "),
			Remedy:  "set it to refuse, or to allow if requests without a token may go on",
		}}
	}
	var problems Problems
	for _, name := range escapable {
		was := before.Callers[name]
		if was == nil {
			was = &Caller{}
		}
		if field := after.Callers[name].addedRestriction(was, after.providerNames()); field != "" {
			problems = append(problems, Problem{
				Path: child(child("callers", name), field), Message: "would not hold: the caller is served as anonymous if it omits its token", Remedy: escapeRemedy,
			})
		}
	}
	if problems == nil {
		return nil
	}
	return problems
}

// addedRestriction names a field in which the caller is restricted in a way that it was not; empty
// for none. Another limit for a budget's window adds nothing, so that it can be changed in an emergency.
func (c *Caller) addedRestriction(was *Caller, providers []string) (field string) {
	for provider, windows := range c.Budgets {
		for name := range windows {
			if _, existed := was.Budgets[provider][name]; !existed {
				return "budgets"
			}
		}
	}
	for provider, allowed := range c.Allow {
		if was.Allow[provider] == nil || !keepAll(allowed, was.Allow[provider]) {
			return "allow"
		}
	}
	for provider, denied := range c.Deny {
		if !keepAll(was.Deny[provider], denied) {
			return "deny"
		}
	}
	isLost := func(provider string) bool { return was.MayUse(provider) && !c.MayUse(provider) }
	if c.Providers != nil && (was.Providers == nil || slices.ContainsFunc(providers, isLost)) {
		return "providers"
	}
	return ""
}

// keepAll reports whether each of the narrow rules is among the wide ones, or covered by one.
func keepAll(wide, narrow []RequestRule) bool {
	return !slices.ContainsFunc(narrow, func(n RequestRule) bool {
		isListed := slices.ContainsFunc(wide, func(w RequestRule) bool { return reflect.DeepEqual(w, n) })
		return !isListed && !coverAll(wide, []RequestRule{n})
	})
}

// escapeEffects warns of restrictions that new input may not have. It extends a more exact warning, if there is one.
func (r *report) escapeEffects(doc *Document) {
	names := doc.EscapableCallers()
	if len(names) == 0 {
		return
	}
	refusal := "a first start, a standalone node's start or a change that adds the restrictions of these callers is refused: " + strings.Join(names, ", ")
	if i := slices.IndexFunc(r.warnings, func(p Problem) bool { return p.Path == child("callers", Anonymous) }); i >= 0 {
		r.warnings[i].Message += "; " + refusal
	} else {
		r.warn("proxy.unknown_callers", "is not set, so "+refusal, escapeRemedy)
	}
}

// ServedAsAnonymous is the warning for a caller that is removed or disabled while requests without a
// token are served.
func ServedAsAnonymous(caller string) Problem {
	return Problem{
		Path:    child("callers", caller),
		Message: "the service will be served as anonymous, without this caller's budgets and rules, if it sends no token or an unknown one in place of the provider's key",
		Remedy:  "to shut it out, set proxy.unknown_callers: refuse",
	}
}

// RemovedIdentities warns of each caller that loses a token or an address in a change, if its requests
// are then served as those of Anonymous. before may be nil.
func RemovedIdentities(before, after *Document) (warnings []Problem) {
	if before == nil || !after.ServesAnonymous() {
		return nil
	}
	kept := map[string]bool{}
	for _, c := range after.Callers {
		for _, identity := range c.identities() {
			kept[identity] = true
		}
	}
	for _, name := range sortedKeys(before.Callers) {
		if slices.ContainsFunc(before.Callers[name].identities(), func(identity string) bool { return !kept[identity] }) {
			warnings = append(warnings, ServedAsAnonymous(name))
		}
	}
	return warnings
}

// identities are the IDs of the caller's tokens, and its address ranges.
func (c *Caller) identities() (all []string) {
	for _, t := range c.Tokens {
		all = append(all, t.ID())
	}
	for _, prefix := range c.Addresses {
		all = append(all, prefix.Masked().String())
	}
	return all
}
