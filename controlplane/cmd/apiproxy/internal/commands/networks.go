package commands

import (
	"cmp"
	"strings"

	"apiproxy.internal/shared/config"
)

// otherNetwork is a network or API that a vendor of Ethereum nodes serves with other methods.
type otherNetwork struct {
	word   string // in its upstream, or in the provider's name
	vendor string // empty = any
	probe  probe
	pushed *config.Pushed // nil = the plan's price holds
}

// The price is from github.com/alchemyplatform/docs, compute-unit-costs.mdx (055b393).
var otherNetworks = []otherNetwork{
	{word: "solana", vendor: "alchemy", probe: probe{method: "getSlot"}, pushed: &config.Pushed{PerKilobyte: config.Unit / 5}},
	{word: "solana", probe: probe{method: "getSlot"}},
	{word: "starknet", vendor: "alchemy", probe: probe{method: "starknet_blockNumber", target: "/starknet/version/rpc/v0_10"}},
	{word: "starknet", probe: probe{method: "starknet_blockNumber"}},
	{word: "//bitcoin-", probe: probe{method: "getblockcount"}},
	{word: "//api.g.alchemy.com", probe: probe{target: "/prices/v1/tokens/by-symbol?symbols=ETH"}},
}

// networkOf returns the zero value for a network that has Ethereum's methods, or is unknown.
func networkOf(vendor, name, upstream string) otherNetwork {
	for _, n := range otherNetworks {
		if (n.vendor == "" || n.vendor == vendor) && strings.Contains(name+" "+upstream, n.word) {
			return n
		}
	}
	return otherNetwork{}
}

// pushedAt is the price of pushed messages for a copy of the provider like, with that name and upstream.
func pushedAt(doc *config.Document, like, name, upstream string) *config.Pushed {
	original := doc.Providers[like]
	if doc.ProviderAccounts(like) == nil {
		return nil
	}
	usual, _ := probeFor(like, &original)
	from := networkOf(usual.vendor, like, original.Upstream)
	to := networkOf(usual.vendor, name, upstream)
	if from.word == to.word {
		return cmp.Or(original.WebSocket.Pushed, to.pushed)
	}
	return to.pushed
}
