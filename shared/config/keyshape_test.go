package config

import (
	"slices"
	"strings"
	"testing"
)

func TestKeyInAURLGetsAWarning(t *testing.T) {
	const key = "aB3dE5fG7hI9jK1lM3nO5"
	for provider, want := range map[string]string{
		`{preset: alchemy-free, upstream: "https://a.example/v2/` + key + `"}`:                                  "providers.p.upstream",
		`{preset: alchemy-free, websocket: {upstream: "wss://a.example/` + key + `"}}`:                          "providers.p.websocket.upstream",
		`{preset: alchemy, accounts: {a: {plan: alchemy-free, upstream: "https://a.example/` + key + `/rpc"}}}`: "providers.p.accounts.a.upstream",
		`{preset: alchemy-free, upstream: "https://` + strings.ToLower(key) + `.example/v2"}`:                   "",
	} {
		_, warnings, err := Parse([]byte("providers: {p: " + provider + "}"))
		if err != nil {
			t.Fatalf("%s: %v", provider, err)
		}
		var got string
		if i := slices.IndexFunc(warnings, func(p Problem) bool { return strings.Contains(p.Message, "contain a key") }); i >= 0 {
			got = warnings[i].Path
		}
		if got != want || strings.Contains(Problems(warnings).Error(), key) {
			t.Errorf("%s: want a warning at %q without the key, got %v", provider, want, warnings)
		}
	}
}
