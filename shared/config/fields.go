package config

import (
	"slices"
	"strconv"
	"strings"
)

// FieldRules are patterns of field names, in which "*" stands for any text. What
// both lists match passes.
type FieldRules struct {
	Drop []string `json:"drop,omitempty"`
	// Pass never admits what belongs to one connection, frames the message or is a
	// credential.
	Pass []string `json:"pass,omitempty"`
	// Set has the fields that every request gets, in place of the caller's fields of those names.
	Set map[string]string `json:"set,omitempty"`
}

// KeyRules are patterns of field names, in which "*" stands for any text. What both
// lists match is in the key.
type KeyRules struct {
	Ignore []string `json:"ignore,omitempty"`
	Add    []string `json:"add,omitempty"`
	// Normalize gives one key to requests that differ only in how HTTP libraries spell them.
	Normalize bool `json:"normalize,omitempty"`
}

// neverPassed are names that a node writes itself, or keeps to itself, whatever a
// document says.
var neverPassed = append([]string{"authorization", "cookie", "expect", "via"}, reservedHeaders...)

// maxLinks bounds the work for each response.
const maxLinks = 8

// isPresetPath reports whether a preset has this repeatable_path. Such a path is no typing error,
// also if the operator has replaced the upstream.
func isPresetPath(base string) bool {
	return slices.ContainsFunc(Catalog(), func(name string) bool { return presetProvider(name).RepeatablePath == base })
}

func (r *report) fields(path string, p *Provider) {
	r.fieldRules(child(path, "request_fields"), p.RequestFields)
	r.fieldRules(child(path, "response_fields"), p.ResponseFields)
	if key := p.CacheKey; key != nil {
		at := child(path, "cache_key")
		r.fieldPatterns(child(at, "ignore"), key.Ignore)
		r.fieldPatterns(child(at, "add"), key.Add)
		if p.CacheMode != CacheDefault && len(key.Ignore) > 0 { // add may come from a preset.
			r.warn(at, "has no effect with this cache_mode", "remove it")
		}
	}
	r.fixedFields(path, p)
	r.cacheRoutes(path, p)
	if base := p.RepeatablePath; base != "" && (base[0] != '/' || strings.HasSuffix(base, "/")) {
		r.refuse(child(path, "repeatable_path"), "must begin with a slash, and not end with one", "write the end of the upstream, such as /api/v2")
	} else if !strings.HasSuffix(strings.TrimRight(p.Upstream, "/"), base) && !isPresetPath(base) {
		r.warn(child(path, "repeatable_path"), "has no effect, because the upstream does not end in it", "write the end of the upstream, or remove it")
	}
	if len(p.Links) > maxLinks {
		r.refuse(child(path, "links"), "has more than "+strconv.Itoa(maxLinks)+" paths", "keep those that clients follow")
	}
	for i, link := range p.Links {
		r.jsonPath(item(child(path, "links"), i), link)
	}
	at, name := child(path, "request_id_header"), strings.ToLower(p.RequestIDHeader)
	switch {
	case name == "":
	case !isToken(name):
		r.refuse(at, "is not a valid header name", `use letters, digits and dashes, such as "X-Request-ID"`)
	case slices.Contains(neverPassed, name), name == strings.ToLower(p.Auth.Header):
		r.refuse(at, "this header is reserved", `use a dedicated header, such as "X-Request-ID"`)
	}
}

func (r *report) fieldRules(path string, rules *FieldRules) {
	if rules == nil {
		return
	}
	r.fieldPatterns(child(path, "drop"), rules.Drop)
	for i, pattern := range rules.Pass {
		r.fieldPattern(child(path, "pass"), i, pattern)
		if slices.Contains(neverPassed, strings.ToLower(pattern)) && !strings.HasSuffix(path, ".response_fields") {
			remedy := "remove it"
			if strings.EqualFold(pattern, "authorization") {
				remedy = "remove it; to forward the caller's Authorization header, write auth: {type: none, pass_authorization: true}"
			}
			r.warn(child(path, "pass")+"["+strconv.Itoa(i)+"]", "has no effect: this header is never forwarded", remedy)
		}
	}
}

func (r *report) fieldPatterns(path string, patterns []string) {
	for i, pattern := range patterns {
		r.fieldPattern(path, i, pattern)
	}
}

func (r *report) fieldPattern(path string, i int, pattern string) {
	if !isFieldPattern(pattern) {
		r.refuse(path+"["+strconv.Itoa(i)+"]", "is not a valid header name", `write a name, with * for any text, such as "X-RateLimit-*"`)
	}
}
