package main

import (
	"io"
	"strings"
	"testing"
)

func TestOnlyNeededLinesOfEnvStopTheStart(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "apiproxy.yaml", `
providers: {p: {preset: "${SOME_PLAN:-coingecko-demo}"}}
notify: [{url_env: CHAT_URL}]
callers: {app: {tokens: [{value_env: APP_TOKEN}]}}`)
	for line, stops := range map[string]bool{
		"MAINNET_RPC_URL=https://rpc.example/secret/${ALCHEMY_API_KEY}": false,
		"ALCHEMY_API_KEY=${secret}":                                     false,
		"secret":                                                        false,
		"COINGECKO_API_KEY=${secret}":                                   true,
		"COINGECKO_API_KEY_HOSTS=${secret}":                             true,
		"SOME_PLAN=${secret}":                                           true,
		"CHAT_URL: secret":                                              true,
		`APP_TOKEN="secret`:                                             true,
		"APIPROXY_BIND_KEYS=${secret}":                                  true,
	} {
		write(t, ".env", "# The application shares this file.\n"+line)
		var said strings.Builder
		p := &proxy{stdout: io.Discard, stderr: &said}
		_, err := p.readSettings(anyPorts)
		_, _, reloadErr := p.readConfig()
		if (err != nil) != stops || (reloadErr != nil) != stops {
			t.Errorf("%s: start: %v; reload: %v", line, err, reloadErr)
		}
		warnedOnce := strings.Count(said.String(), "warning: .env: line 2 is ignored") == 1
		if warnedOnce == stops || strings.Contains(said.String(), "secret") {
			t.Errorf("%s: %s", line, &said)
		}
	}
}
