package config

import (
	"fmt"
	"slices"
	"strings"
)

// The bounds of request_fields.set.
const (
	maxFixedFields = 16
	maxFixedValue  = 1024
)

// perRequestFields are prefixes of names whose value the node has to know or choose for each request.
var perRequestFields = []string{"accept-encoding", "content-encoding", "if-", "range", "sec-websocket-", "x-proxy-"}

// fixedFields checks request_fields.set. No message quotes a value, because it may be a misplaced key.
func (r *report) fixedFields(path string, p *Provider) {
	if p.ResponseFields != nil && len(p.ResponseFields.Set) > 0 {
		r.refuse(child(child(path, "response_fields"), "set"), "only requests can get fixed headers", "move it to request_fields, or remove it")
	}
	if p.RequestFields == nil {
		return
	}
	path = child(child(path, "request_fields"), "set")
	if len(p.RequestFields.Set) > maxFixedFields {
		r.refuse(path, fmt.Sprintf("has more than %d headers", maxFixedFields), "keep those that the provider needs")
	}
	seen := map[string]bool{}
	for _, name := range sortedKeys(p.RequestFields.Set) {
		at := child(path, name)
		lower := strings.ToLower(name)
		value := p.RequestFields.Set[name]
		perRequest := slices.ContainsFunc(perRequestFields, func(prefix string) bool { return strings.HasPrefix(lower, prefix) })
		switch {
		case !isToken(name) || strings.Contains(name, "*"):
			r.refuse(at, "is not a valid header name", `use letters, digits and dashes, as in {Origin: "https://app.example"}`)
		case seen[lower]:
			r.refuse(at, "is set twice", "name each header once")
		case lower == "authorization" || lower == "cookie" || strings.EqualFold(name, p.Auth.Header):
			r.refuse(at, "carries a credential, and the configuration is not secret", "send the key with auth")
		case perRequest || slices.Contains(neverPassed, lower) || strings.EqualFold(name, p.RequestIDHeader):
			r.refuse(at, "is set per request and cannot have a fixed value", "remove it")
		case value == "" || len(value) > maxFixedValue || strings.ContainsFunc(value, notVisible):
			r.refuse(at, "is not a valid header value", fmt.Sprintf("use one line of 1 to %d ASCII characters", maxFixedValue))
		}
		seen[lower] = true
	}
}
