package snapshot

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/route"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// maxStoredHead is the most that key and head of a stored answer take, in bytes:
// a request's head, a call's parameters and an answer's head.
const maxStoredHead = 192 << 10

// maxChainResult is the largest result of a chain that is stored unless the provider has a
// cache_max_body_size: the receipts of a block take megabytes.
const maxChainResult = 16 << 20

func followsChain(p *config.Provider) bool {
	return p.JSONRPC != nil && p.JSONRPC.Chain == config.ChainEVM
}

// applyCache gives the cache its size.
func (s *State) applyCache(doc *config.Document, now int64) {
	largest := doc.Proxy.CacheMaxBodySize
	for _, p := range doc.Providers {
		if p.CacheMaxBodySize != nil {
			largest = max(largest, *p.CacheMaxBodySize)
		} else if followsChain(&p) {
			largest = max(largest, maxChainResult/4) // compressed
		}
	}
	s.cache.Resize(int64(doc.Proxy.CacheSize), int64(largest)+maxStoredHead, now)
}

func cacheRules(doc *config.Document, p *config.Provider) cache.Rules {
	r := cache.Rules{
		Mode:              cacheModes[p.CacheMode],
		TTL:               time.Duration(doc.Proxy.CacheTTL),
		MaxBody:           int64(doc.Proxy.CacheMaxBodySize),
		PassAuthorization: p.Auth.Type == config.AuthNone && p.Auth.PassAuthorization,
	}
	if p.CacheTTL != nil {
		r.TTL = time.Duration(*p.CacheTTL)
	}
	if p.CacheMaxBodySize != nil {
		r.MaxBody = int64(*p.CacheMaxBodySize)
	} else if followsChain(p) {
		r.MaxBody = max(r.MaxBody, maxChainResult)
	}
	if p.StretchTTL != nil {
		r.Stretch = int64(p.StretchTTL.Times)
	}
	if doc.Proxy.CacheSize == 0 {
		r.Mode = cache.Off
	}
	return r
}

var cacheModes = map[string]cache.Mode{
	config.CacheDefault: cache.Default,
	config.CacheRFC9111: cache.RFC9111,
	config.CacheOff:     cache.Off,
}

// Purge forgets what a purge is meant for and returns how many copies that were.
func (s *State) Purge(p wire.Purge) int {
	return s.purge(p, seenTarget(s.routes.Load(), p.Exact))
}

func (s *State) purge(p wire.Purge, seen []byte) int {
	selected := selection(p, seen)
	s.chains.Forget(s.clock(), func(provider, target string) bool {
		return selected.Matches(cache.AppendResource(nil, provider, []byte(target)))
	})
	return s.cache.Purge(selected.Matches)
}

func selection(p wire.Purge, seen []byte) cache.Selection {
	return cache.Selection{Provider: p.Provider, Prefix: []byte(p.Prefix), Exact: []byte(p.Exact), Seen: seen}
}

// SharedPurges is a list of purges as the nodes' shared cache needs it.
func (s *State) SharedPurges(list []wire.Purge) []tier.Purge {
	purges := make([]tier.Purge, len(list))
	for i, p := range list {
		purges[i] = tier.Purge{ID: p.ID, Selects: selection(p, seenTarget(s.routes.Load(), p.Exact)).Matches}
	}
	return purges
}

// seenTarget is a target, as a client writes it, in the form of AppendTarget; nil if
// no provider serves it now.
func seenTarget(routes *route.Table[*Plan], target string) []byte {
	path, query, err := route.Split([]byte(target))
	if err != nil || routes == nil {
		return nil
	}
	plan, path, rest, ok := routes.Resolve(path)
	if !ok || plan.Credential == nil {
		return nil
	}
	return plan.AppendTarget(nil, path, rest, query)
}

// cacheScope does not depend on the names or the order of accounts and keys.
func (p *Plan) cacheScope(prefix string) string {
	var sources []string
	add := func(server *upstream.Server, key *admission.Key) {
		c, to := cmp.Or(key.Credential, &credential.Credential{}), server.Pool.Target()
		sources = append(sources, fmt.Sprintf("%s://%s%s %q %q %q", to.Scheme, to.Host, to.BasePath, c.PathPrefix, c.Query, c.HeaderLine))
	}
	if p.Accounts == nil {
		add(p.Server, p.Key)
	}
	for _, a := range p.Accounts {
		for _, key := range a.Keys {
			add(a.Server, key)
		}
	}
	for _, path := range p.Links { // they change the stored body
		sources = append(sources, fmt.Sprintf("%q", path))
	}
	slices.Sort(sources)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", prefix, slices.Compact(sources)))
	return string(sum[:16])
}

// forget drops the copies of providers that are gone or have another scope. Writes no longer
// reach those, so they would be outdated if the old scope came back.
func (s *State) forget(plans []*Plan) {
	scopes := make(map[string]string, len(plans))
	for _, p := range plans {
		scopes[p.Name] = p.CacheScope
	}
	if before := s.scopes.Swap(&scopes); before != nil {
		for name, scope := range *before {
			if scopes[name] != scope {
				s.purge(wire.Purge{Provider: name}, nil)
			}
		}
	}
}

// Invalidate drops the copies of a resource that was written through another node.
func (s *State) Invalidate(resource []byte) {
	if scopes := s.scopes.Load(); scopes != nil {
		provider, _ := cache.Target(resource)
		s.cache.Invalidate(append(slices.Clip(resource), (*scopes)[string(provider)]...))
	}
}
