package snapshot

import (
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/shared/config"
)

// RPC is how the calls of a provider that speaks JSON-RPC are treated. Immutable.
type RPC struct {
	Methods  *jsonrpc.Methods
	TTL      [jsonrpc.Classes]time.Duration // for which a result holds
	MaxBatch int                            // calls of one request
}

// BodyIsQuestion reports whether only the body of a request with that method says what
// it asks: JSON-RPC calls come by POST, those that read too.
func (p *Plan) BodyIsQuestion(m outcome.Method) bool {
	return p.RPC != nil && m == outcome.MethodPost
}

// rpcRules is nil for a provider that does not speak JSON-RPC. fixed is its
// cache_ttl.
func rpcRules(p *config.Provider, fixed time.Duration) *RPC {
	if p.Protocol != config.ProtocolJSONRPC || p.JSONRPC == nil {
		return nil
	}
	r := &RPC{Methods: jsonrpc.NewMethods(p.JSONRPC.CacheMethods), MaxBatch: p.JSONRPC.MaxBatch}
	r.TTL[jsonrpc.Fixed] = fixed
	r.TTL[jsonrpc.Latest] = time.Duration(p.JSONRPC.LatestTTL)
	return r
}
