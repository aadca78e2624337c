package price

import (
	"bytes"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/glob"
	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Candidates are the rules that fit the HTTP request, in order, whatever they want of its body.
func (r Request) Candidates() (rules []int) {
	for rule := range r.m.methods {
		if r.fits.has(rule) || r.undecided.has(rule) {
			rules = append(rules, rule)
		}
	}
	return rules
}

// FitsCall reports whether a rule fits the method of a JSON-RPC call.
func (m *Matcher) FitsCall(rule int, method []byte) bool {
	return m.methods[rule].Matches(method) && (len(m.listed[rule]) == 0 || m.listed[rule][string(method)])
}

// FitsValue reports whether a rule that has request_json fits the value at its path.
func (m *Matcher) FitsValue(rule int, text []byte) bool {
	for _, c := range m.bodies.conditions {
		if c.rule == rule {
			return slices.ContainsFunc(c.patterns, func(p glob.Pattern) bool { return p.Matches(text) })
		}
	}
	return false
}

// Contradicts reports whether the upstream might read another value than the one that fits a
// rule: the request repeats its parameter or header with another value, or has the header dropped.
func (m *Matcher) Contradicts(rule int, query []byte, fields []http1.Field) bool {
	i := slices.IndexFunc(m.http, func(c condition) bool { return c.rule == rule })
	if i < 0 {
		return false
	}
	c := &m.http[i]
	for parameter := range bytes.SplitSeq(query, []byte{'&'}) {
		name, _, _ := bytes.Cut(parameter, []byte{'='})
		if c.parameter != "" && string(name) == c.parameter && !c.query.Matches(parameter) {
			return true
		}
	}
	return c.header != nil && slices.ContainsFunc(fields, func(f http1.Field) bool {
		dropped := http1.EqualFold(f.Name, "connection") && c.header[0] != "upgrade" && http1.HasToken(f.Value, c.header[0])
		return dropped || (http1.MatchesAny(c.header, f.Name) && !c.value.Matches(f.Value))
	})
}
