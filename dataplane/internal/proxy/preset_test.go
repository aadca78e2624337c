package proxy

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

// withPreset keeps the bench's upstream. More fields may follow the name.
func withPreset(t *testing.T, preset string) func(*config.Document) {
	t.Helper()
	return func(doc *config.Document) {
		parsed, _, err := config.Parse([]byte("providers: {api: {upstream: '" + doc.Providers["api"].Upstream + "', preset: " + preset + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		doc.Plans, doc.Providers = parsed.Plans, parsed.Providers
	}
}

func TestKeyFollowsItsPrefix(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "alchemy, accounts: {a: {plan: alchemy-free, keys: [{value_env: KEY_A}]}}"))
	for path, want := range map[string]string{
		"/nft/v3/getNFTsForOwner?owner=1": "/nft/v3/secret-a/getNFTsForOwner?owner=1",
		"/nft/v30/x":                      "/v2/secret-a/nft/v30/x",
		"/getNFTs":                        "/v2/secret-a/getNFTs",
	} {
		b.get("/api" + path)
		if got := *b.last.Load(); !strings.HasPrefix(got, "GET "+want+" ") {
			t.Errorf("%s: %s", path, got)
		}
	}
}
