package config

import "strings"

// CacheLifetime says how long the responses to some GET and HEAD requests are fresh.
type CacheLifetime struct {
	// Match has patterns like those of Provider.CacheBypass, one of which has to match.
	Match []string `json:"match"`
	TTL   Duration `json:"ttl" range:"1ms..24h"`
	// IgnoreNoCache serves stored responses to callers that send no-cache too.
	IgnoreNoCache bool `json:"ignore_no_cache,omitempty"`
}

// CacheRefresh says which requests make the provider refresh something, and so end its stored copies.
type CacheRefresh struct {
	// Routes has patterns like those of Provider.CacheBypass, for both the refreshes and the copies.
	Routes []string `json:"routes"`
	// Match selects the refreshes among these requests.
	Match []string `json:"match"`
	// ID says what a request is about: a parameter's name, or the path before the id's segment.
	ID []string `json:"id,omitempty"`
}

func (r *report) cacheRefresh(path string, refresh CacheRefresh, prefix string) {
	if len(refresh.Routes) == 0 {
		r.refuse(child(path, "routes"), "is missing", `list the paths, such as ["/wallets/*"]`)
	}
	if len(refresh.Match) == 0 {
		r.refuse(child(path, "match"), "is missing", `list the requests that refresh, such as [sync=true]`)
	}
	r.requestPatterns(child(path, "routes"), refresh.Routes, prefix)
	r.requestPatterns(child(path, "match"), refresh.Match, prefix)
	for i, place := range refresh.ID {
		if place == "" || strings.ContainsAny(place, "*?&={") || strings.HasPrefix(place, "/") != strings.HasSuffix(place, "/") {
			r.refuse(item(child(path, "id"), i), "is neither a parameter's name nor the path before an id", `write "address" or "/wallets/"`)
		}
	}
}

// cacheRoutes checks the settings that select requests by path or parameter.
func (r *report) cacheRoutes(path string, written *Provider) {
	p := written.Rebased()
	r.requestPatterns(child(path, "cache_bypass"), p.CacheBypass, p.Prefix)
	for i, route := range p.CacheItems {
		r.itemRoute(item(child(path, "cache_items"), i), route, p.Prefix)
	}
	for i, refresh := range p.CacheRefreshes {
		r.cacheRefresh(item(child(path, "cache_refreshes"), i), refresh, p.Prefix)
	}
	for i, lifetime := range p.CacheLifetimes {
		at := item(child(path, "cache_lifetimes"), i)
		if !r.given(child(at, "match")) {
			r.refuse(child(at, "match"), "is missing", `list the paths, such as ["/coins/list"]`)
		}
		if !r.given(child(at, "ttl")) {
			r.refuse(child(at, "ttl"), "is missing", "set the cache TTL, such as 5m")
		}
		r.requestPatterns(child(at, "match"), lifetime.Match, p.Prefix)
	}
}

func (r *report) requestPatterns(path string, patterns []string, prefix string) {
	for i, pattern := range patterns {
		r.patternAfterPrefix(item(path, i), pattern, prefix)
		if (!strings.HasPrefix(pattern, "/") && !strings.Contains(pattern, "=")) || strings.ContainsAny(pattern, "?&") {
			r.refuse(item(path, i), "is neither a path nor one query parameter", `write "/jobs/*" or "tag=pending"`)
		}
	}
}

func (r *report) patternAfterPrefix(path, pattern, prefix string) {
	if pathParameter().MatchString(pattern) || (prefix != "/" && strings.HasPrefix(pattern, prefix)) {
		r.warn(path, "has a placeholder or the provider's prefix", "write only what follows the prefix, with * for any text")
	}
}
