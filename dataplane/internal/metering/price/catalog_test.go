package price

import (
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

// The numbers are from the providers' price lists: in the period, and in the short window.
func TestCatalogPrices(t *testing.T) {
	doc, _, err := config.Parse([]byte(config.BuiltInPlans))
	if err != nil {
		t.Fatal(err)
	}
	for plan, rows := range map[string]map[string][2]config.Units{
		"alchemy-free": {
			"alchemy_requestGasAndPaymasterAndData": {1250, 125}, "eth_estimateUserOperationGas": {500, 50}, "eth_chainId": {0, 0},
			"eth_getBalance": {20, 20}, "arbtrace_callMany": {80, 80}, "trace_callMany": {80, 3000}, "wallet_getAssets": {200, 200},
			"wallet_formatSign": {15, 15}, "wallet_prepareSign": {15, 15}, "eth_getUserOperationReceipt": {20, 15}, "eth_getUserOperationByHash": {20, 17},
			"getBalance": {10, 10}, "getAccountInfo": {10, 10}, "getTokenAccountsByOwner": {10, 10}, "getSlot": {20, 20}, "/other": {20, 20},
			"zks_L1ChainId": {10, 10}, "getAssetsByOwner": {480, 200}, "getAssetProof": {160, 200}, "getCompressedBalance": {120, 100},
			"/nft/v3/getNFTsForContract": {600, 50}, "/nft/v3/getNFTMetadataBatch": {480, 100}, "/nft/v3/isSpamContract": {80, 10},
			"/nft/v3/reportSpam": {0, 10}, "/assets/nfts/by-address": {1000, 1000}, "/tokens/by-address": {40, 40},
			"/data/v1/transfers/by-address": {480, 480}, "alchemy_simulateExecution": {2500, 2500},
			"eth_blobBaseFee": {10, 10}, "net_version": {0, 0}, "eth_callBundle": {40, 40}, "getIndexerSlot": {120, 100}, "getTokenAccounts": {160, 200},
			"alchemy_simulateExecutionBundle": {4500, 2500}, "alchemy_simulateAssetChangesBundle": {4500, 2500},
		},
		"infura-core":  {"eth_getBlockReceipts": {1000, 500}, "eth_estimateGas": {300, 300}, "eth_chainId": {5, 5}, "eth_call": {80, 80}, "getSlot": {160, 160}},
		"helius-free":  {"getCompressedAccount": {10, 1}, "getValidityProof": {10, 1}, "getIndexerSlot": {10, 1}, "/v1/parsed-events/transactions": {10, 1}, "getSlot": {1, 1}},
		"github-token": {"/rate_limit": {0, 1}, "/search/issues": {0, 1}, "/user": {1, 1}},
		"moralis-free": {"/wallets/0x1/tokens": {100, 20}, "/wallets/0x1/history": {150, 30}},
	} {
		m := Compile(doc.Plans[plan])
		for call, want := range rows {
			got, _ := m.Request([]byte("POST"), []byte("/"), nil, nil).Call([]byte(call))
			if strings.HasPrefix(call, "/") {
				got, _ = m.Request([]byte("GET"), []byte(call), nil, nil).Price()
			}
			if plan == "helius-free" { // Its windows for single methods sort before that for all.
				got[1] = got[slices.Index(doc.Plans[plan].WindowNames(), "second")]
			}
			if got[0] != want[0]*config.Unit || got[1] != want[1]*config.Unit {
				t.Errorf("%s %s: %v, want %d", plan, call, got[:2], want)
			}
		}
	}
}
