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

func TestPresetsDoNotCacheWhatCallersPoll(t *testing.T) {
	const result = `{"status":"1","message":"OK","result":"1"}`
	for _, row := range []struct {
		preset, target, body string
		stored               bool
	}{
		{"etherscan-free", "?module=contract&action=getabi", result, true},
		{"etherscan-free", "?module=contract&action=getabi", `{"status":"0","message":"NOTOK","result":"Not verified"}`, false},
		{"etherscan-free", "?module=proxy&action=eth_getCode", `{"jsonrpc":"2.0","id":1,"error":{"code":-32000,"message":"header not found"}}`, false},
		{"etherscan-free", "?module=proxy&action=eth_getTransactionCount&tag=pending", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, false},
		{"openai-tier-1", "batches/1", `{"status":"in_progress"}`, false},
		{"zerion, cache_bypass: ['/jobs/*']", "jobs/1", result, false},
		{"zerion, cache_bypass: ['/jobs/*']", "chains", result, true},
	} {
		b := newCachedBench(t, withPreset(t, row.preset))
		b.answer(strings.Replace(says(200, "", row.body), "Cache-Control: max-age=60\r\n", "", 1))
		_, body := b.get("/api/" + row.target)
		b.proxyIdle()
		if stored := b.state.Cache().Total().Entries > 0; body != row.body || stored != row.stored {
			t.Errorf("%s %s: stored %v: %s", row.preset, row.target, stored, body)
		}
	}
}
