package commands

import (
	"io"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestNetworkGetsItsPriceAndProbe(t *testing.T) {
	doc, _, err := config.Parse([]byte("providers: {alchemy: {preset: alchemy-free}}"))
	if err != nil {
		t.Fatal(err)
	}
	const solana = `{"per_kilobyte":0.2}`
	for _, row := range []struct{ name, like, network, price, probe string }{
		{"sol", "alchemy", "solana-mainnet", solana, "getSlot"},
		{"dev", "sol", "solana-devnet", solana, "getSlot"},
		{"base", "sol", "base-mainnet", "null", "eth_blockNumber"},
		{"stark", "alchemy", "starknet-mainnet", "null", "starknet_blockNumber/starknet/version/rpc/v0_10"},
		{"data", "alchemy", "api", "null", "/prices/v1/tokens/by-symbol?symbols=ETH"},
	} {
		a := &app{Err: io.Discard}
		patch, err := a.likePatch(doc, row.name, row.like, row.network, object{})
		if err != nil {
			t.Fatal(err)
		}
		doc, _, err = config.Parse(encode(overridden(asObject(doc), asObject(patch))))
		if err != nil {
			t.Fatal(err)
		}
		added := doc.Providers[row.name]
		cheap, _ := probeFor(row.name, &added)
		price := strings.TrimSpace(string(encode(added.WebSocket.Pushed)))
		if price != row.price || cheap.method+cheap.target != row.probe {
			t.Errorf("%s: price %s, probe %+v", row.name, price, cheap)
		}
	}
	patch := encode(setPatch(doc, "sol", object{"preset": "alchemy-payg"}))
	if !strings.Contains(string(patch), solana) {
		t.Errorf("a change of plan loses the price: %s", patch)
	}
}
