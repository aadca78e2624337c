package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestJSONRPCThatCachesOnlyByHeadersGetsAWarning(t *testing.T) {
	for settings, isWarned := range map[string]bool{
		"protocol: jsonrpc, cache_mode: rfc9111":                        true,
		"protocol: jsonrpc, cache_mode: rfc9111, jsonrpc: {chain: evm}": true,
		"protocol: jsonrpc":   false,
		"cache_mode: rfc9111": false,
	} {
		_, warnings, err := Parse([]byte(`providers: {r: {upstream: "https://rpc.example.com", auth: {type: none}, ` + settings + "}}"))
		if err != nil || strings.Contains(fmt.Sprint(warnings), "apiproxy providers set r cache_mode=default") != isWarned {
			t.Errorf("%s: got %v, %v", settings, warnings, err)
		}
	}
}
