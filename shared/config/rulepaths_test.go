package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningIfAPathNeverMatches(t *testing.T) {
	t.Parallel()
	for provider, paths := range map[string]map[string]bool{
		"preset: anthropic": {"/files*": true, "/v1/files*": false, "*/files": false, "/*/files": false, "/v*": false, "/v1/../x": true, "/v1/files/.*": true, "/v1/a,/v1/b": true},
		"preset: anthropic, upstream: 'http://127.0.0.1:1'":    {"/files*": true},
		"preset: anthropic, upstream: 'http://127.0.0.1:1/v1'": {"/files*": false},
		"preset: coingecko-demo":                               {"/coins/*": true, "/api/v3/coins/*": false},
		"upstream: 'https://api.zerion.io'":                    {"/wallets/*": true, "/v1/wallets/*": false},
		"preset: openai":                                       {"/files*": false, "*/v1/files": true, "/v1*": true, "/api": true},
		"preset: alchemy-free":                                 {"/": false, "/nft/*": false},
	} {
		for path, want := range paths {
			_, warnings, err := Parse([]byte("providers: {api: {" + provider + "}}\ncallers: {shop: {deny: {api: [{path: '" + path + "'}]}}}"))
			if err != nil || strings.Contains(fmt.Sprint(warnings), "deny.api[0].path") != want {
				t.Errorf("%s, %s: %v, %v", provider, path, warnings, err)
			}
		}
	}
}
