package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestPushedPriceWarnings(t *testing.T) {
	const solana = "preset: alchemy-free, upstream: 'https://solana-mainnet.g.alchemy.com'"
	const price = ", websocket: {pushed: {per_kilobyte: 0.2}}"
	for provider, warns := range map[string]bool{solana: true, solana + price: false, "preset: alchemy-free": false, "preset: alchemy" + price: true} {
		_, warnings, err := Parse([]byte("providers: {p: {" + provider + "}}"))
		if err != nil || strings.Contains(fmt.Sprint(warnings), "websocket.pushed") != warns {
			t.Errorf("%s: %v, %v", provider, warnings, err)
		}
	}
}
