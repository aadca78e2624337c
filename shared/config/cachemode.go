package config

import (
	"slices"
	"strings"
)

// defaultCacheMode is the cache_mode of a provider without a preset, in new input that states none. A GET
// there may take a job or send a message, so a response without a lifetime is reused only if the operator
// has set up the cache.
func defaultCacheMode(provider *node) string {
	isCacheSetting := func(f field) bool {
		isAboutCache := strings.HasPrefix(f.key, "cache_") || f.key == "stale_if_error" || f.key == "stretch_ttl"
		return isAboutCache && f.key != "cache_mode" && f.value.kind != kindNull
	}
	if slices.ContainsFunc(fieldsOf(provider), isCacheSetting) {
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
// default. Other cache settings leave the mode alone: adding cache_bypass must not cache more.
func outgrowsCacheMode(provider, patch *node) bool {
	asksForCache := patch.has("cache_ttl") || patch.has("preset") || textOf(patch.get("protocol")) == ProtocolJSONRPC
	return asksForCache && textOf(provider.get("cache_mode")) == CacheRFC9111 && defaultCacheMode(provider) == CacheRFC9111
}
