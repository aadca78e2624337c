package snapshot

import (
	"time"

	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/config"
)

// Chains are the block chains behind providers that speak JSON-RPC.
func (s *State) Chains() *chain.Set { return s.chains }

// rpcRules is nil for a provider that does not speak JSON-RPC. fixed is its
// cache_ttl.
func rpcRules(p *config.Provider, fixed time.Duration, chains *chain.Set) *turn.RPC {
	if p.Protocol != config.ProtocolJSONRPC || p.JSONRPC == nil {
		return nil
	}
	r := &turn.RPC{Methods: jsonrpc.NewMethods(p.JSONRPC.CacheMethods), MaxBatch: p.JSONRPC.MaxBatch, Chains: chains, EVM: p.JSONRPC.Chain == config.ChainEVM}
	if r.EVM {
		r.Methods.AddPastNonces()
	}
	r.NetworkByURL = p.JSONRPC.NetworkByURL
	r.TTL[jsonrpc.Fixed] = fixed
	r.TTL[jsonrpc.Latest] = time.Duration(p.JSONRPC.LatestTTL)
	return r
}

// nameUpstreams follows applyAccounts. The first account's server is the primary one.
func (p *Plan) nameUpstreams() {
	if p.RPC == nil || len(p.Servers) < 2 {
		return
	}
	for _, s := range p.Servers {
		p.RPC.Upstreams = append(p.RPC.Upstreams, s.Name)
	}
}
