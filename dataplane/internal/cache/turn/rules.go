package turn

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/store"
	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/dataplane/internal/upstream/forward"
)

// Rules is what the cache needs to know of a provider. Immutable.
type Rules struct {
	Name   string
	Origin string // where the provider is: scheme, host and base path

	Credential    *credential.Credential // the provider's first key that is not missing; nil = all are
	RequestFields *forward.Filter
	AnswerFields  *forward.Filter

	Cache      cache.Rules
	KeyNames   *cache.Names // nil = the built-in list
	Normalize  bool         // cache_key.normalize
	Bypass     Patterns     // of the requests in which the cache takes no part
	Lifetimes  []Lifetime
	Refreshes  []RefreshRule
	ItemRoutes []*ItemRoute
	CacheOwner store.Owner
	RPC        *RPC // nil = the provider does not speak JSON-RPC

	// CacheScope is a hash of what decides, besides the request, which response comes back:
	// prefix, upstreams and credentials. It is in every cache key.
	CacheScope string
}

// RPC is how the calls of a provider that speaks JSON-RPC are treated. Immutable.
type RPC struct {
	Methods  *jsonrpc.Methods
	TTL      [jsonrpc.Classes]time.Duration // how long a result of each class holds
	MaxBatch int                            // the most calls in one request
	Chains   *chain.Set                     // the node's
	EVM      bool                           // heads and finality are polled
	// NetworkByURL says that no field of a request chooses the network.
	NetworkByURL bool
	// Upstreams are the names of the provider's servers, the primary one first; nil if it has only one.
	Upstreams []string
}

// BodyIsQuestion reports whether a request with that method carries JSON-RPC calls, so that only its body says what
// it asks for. Those come by POST, even if they only read.
func (p *Rules) BodyIsQuestion(m outcome.Method) bool {
	return p.RPC != nil && m == outcome.MethodPost
}

// NeedsHead reports whether anything depends on the head of the provider's chain: stored results, or
// the choice between upstreams.
func (p *Rules) NeedsHead() bool {
	return p.RPC != nil && (p.Cache.Mode != cache.Off || p.RPC.Upstreams != nil)
}

// AppendTarget appends a request's path and query in the form that cache keys have. Two requests get the same bytes
// exactly if the provider sees the same target or, with Normalize, another spelling of it. rest is the path after
// the provider's prefix, as Routes.Match returns it. p.Credential must not be nil.
func (p *Rules) AppendTarget(dst, path, rest, query []byte) []byte {
	start := len(dst)
	dst = append(dst, path...)
	if len(rest) == 0 && path[len(path)-1] != '/' {
		dst = append(dst, '/') // the prefix alone, with or without its last slash
	}
	dst = forward.AppendQuery(dst, query, p.Credential)
	if p.Normalize {
		dst = slices.Grow(dst, len(query)+1) // Sorting needs room for a copy.
		dst = append(dst[:start], cache.NormalizeTarget(dst[start:])...)
	}
	return dst
}
