package config

import "slices"

// cachingSettings ask for responses to be reused. The other cache settings can narrow the cache, so they
// leave the mode alone: adding cache_bypass must not cache more.
var cachingSettings = []string{"cache_ttl", "cache_lifetimes", "cache_items", "stale_if_error", "stretch_ttl"}

// defaultCacheMode is the cache_mode of a provider without a preset, in new input that states none. A GET
// there may take a job or send a message, so a response without a lifetime is reused only if the operator
// has asked for that.
func defaultCacheMode(provider *node) string {
	isSet := func(key string) bool { return provider.get(key) != nil && !saysNone(provider, key) }
	if slices.ContainsFunc(cachingSettings, isSet) {
		return CacheDefault
	}
	return CacheRFC9111
}

// completeCacheModes needs the providers as they are written. A stored revision has each mode written out.
func (r *report) completeCacheModes(written *node, doc *Document) {
	for _, f := range fieldsOf(written) {
		p, exists := doc.Providers[f.key]
		if exists && p.Protocol != ProtocolJSONRPC && !f.value.has("preset") && !f.value.has("cache_mode") && !r.published {
			p.CacheMode = defaultCacheMode(f.value)
			doc.Providers[f.key] = p
		}
	}
}

// outgrowsCacheMode reports whether a patch asks for caching at a provider whose rfc9111 may be only the
// default. Every preset has cache_ignore, and states its mode.
func outgrowsCacheMode(provider, patch *node) bool {
	asksForCache := patch.has("cache_ttl") || patch.has("preset") || textOf(patch.get("protocol")) == ProtocolJSONRPC
	isDefault := textOf(provider.get("cache_mode")) == CacheRFC9111 && defaultCacheMode(provider) == CacheRFC9111
	return asksForCache && isDefault && provider.get("cache_ignore") == nil
}
