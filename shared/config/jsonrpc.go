package config

import (
	"strconv"
	"strings"
	"time"
)

// What a provider speaks over HTTP.
const (
	ProtocolHTTP    = "http"
	ProtocolJSONRPC = "jsonrpc" // JSON-RPC 2.0 in POST requests: the cache looks into the bodies
)

// The values of JSONRPC.Chain.
const (
	ChainEVM  = "evm"
	chainNone = "none" // input only: it overrides a preset, and Parse leaves the field empty
)

// JSONRPC is how the calls of a provider that speaks JSON-RPC are cached.
type JSONRPC struct {
	// CacheMethods are the read-only methods whose results are stored and whose
	// equal calls are merged.
	CacheMethods []string `json:"cache_methods"`
	// LatestTTL is how long a result holds that depends on the newest block; any
	// other one holds for CacheTTL.
	LatestTTL Duration `json:"latest_ttl" range:"1ms..24h"`
	// MaxBatch is how many calls one request may hold.
	MaxBatch int `json:"max_batch" range:"1..10000"`
	// Chain is the kind of blockchain whose head and finality decide how long results are
	// cached; empty = none.
	Chain string `json:"chain,omitempty" oneof:"evm none"`
	// NetworkByURL says that no header of a request chooses the network, so that requests with
	// unknown headers still use the polled chain.
	NetworkByURL bool `json:"network_by_url,omitempty"`
}

// defaultJSONRPC has the methods of Ethereum nodes that only read. Nonces
// (eth_getTransactionCount) and gas estimates are left out: who asks for one is
// about to send, and must not see what was true two seconds ago.
func defaultJSONRPC() *JSONRPC {
	return &JSONRPC{
		CacheMethods: []string{
			"eth_blobBaseFee", "eth_blockNumber", "eth_call", "eth_chainId", "eth_feeHistory", "eth_gasPrice",
			"eth_getBalance", "eth_getBlockByHash", "eth_getBlockByNumber", "eth_getBlockReceipts", "eth_getBlockTransactionCountByHash",
			"eth_getBlockTransactionCountByNumber", "eth_getCode", "eth_getLogs", "eth_getProof", "eth_getStorageAt",
			"eth_getTransactionByBlockHashAndIndex", "eth_getTransactionByBlockNumberAndIndex", "eth_getTransactionByHash",
			"eth_getTransactionReceipt", "eth_maxPriorityFeePerGas", "net_version",
		},
		LatestTTL: Duration(2 * time.Second),
		MaxBatch:  100,
	}
}

// changing are the beginnings of methods that change something, or whose answer
// depends on who asks and when: a stored answer to those is never right.
var changing = []string{
	"eth_send", "eth_sign", "eth_subscribe", "eth_unsubscribe", "eth_submit", "eth_new", "eth_uninstall", "eth_getFilter",
	"eth_accounts", "eth_getWork", "personal_", "admin_", "miner_", "engine_", "txpool_", "wallet_",
}

func (r *report) jsonrpc(path string, p *Provider) {
	// A provider that was added as REST has this mode without anybody's choice.
	if p.Protocol == ProtocolJSONRPC && p.CacheMode == CacheRFC9111 {
		provider := strings.TrimSuffix(path, ".jsonrpc")
		r.warn(child(provider, "cache_mode"), "is rfc9111, so JSON-RPC results are cached only if their headers allow it, which is rare",
			"to cache them, write default, or run: apiproxy providers set "+strings.TrimPrefix(provider, "providers.")+" cache_mode=default")
	}
	if p.JSONRPC == nil {
		return
	}
	if p.Protocol == ProtocolHTTP {
		r.refuse(path, "has no effect: the provider's protocol is http", "set protocol: jsonrpc, or remove the section")
		return
	}
	seen := map[string]bool{}
	for i, name := range p.JSONRPC.CacheMethods {
		at := child(path, "cache_methods") + "[" + strconv.Itoa(i) + "]"
		switch {
		case !isMethodName(name):
			r.refuse(at, quote(name)+" is not a valid method name", "use 1 to 64 of A-Z a-z 0-9 _ .")
		case seen[name]:
			r.refuse(at, name+" is listed twice", "name each method once")
		case changes(name):
			r.refuse(at, name+" is not read-only, or gives each caller a different result", "remove it; only the results of read-only methods can be cached")
		}
		seen[name] = true
	}
}

func changes(method string) bool {
	for _, prefix := range changing {
		if strings.HasPrefix(method, prefix) {
			return true
		}
	}
	return false
}
