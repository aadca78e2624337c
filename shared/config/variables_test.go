package config

import (
	"strings"
	"testing"
)

func TestVariables(t *testing.T) {
	env := map[string]string{"RATE": "300", "HOST": "example.org", "EMPTY": "", "NUMBER": "7", "API_KEY": "canary"}
	lookup := func(name string) (string, bool) { v, ok := env[name]; return v, ok }
	doc, _, err := ParseFile([]byte(`
rate_limit:
  global: {rate: "${RATE}", burst: "${BURST:-600}"}
proxy:
  cache_ttl: ${TTL:-90s}
  cache_size: 0
providers:
  web:
    upstream: https://${HOST}:${EMPTY:-8443}/v${NUMBER}
    request_id_header: X-${NUMBER}
    retry: {times: "${NUMBER}"}
`), lookup)
	if err != nil {
		t.Fatal(err)
	}
	web := doc.Providers["web"]
	if g := doc.RateLimit.Global; g.Rate.Float() != 300 || g.Burst != 600 || doc.Proxy.CacheTTL.String() != "1m30s" ||
		web.Upstream != "https://example.org:8443/v7" || web.RequestIDHeader != "X-7" || web.Retry.Times != 7 {
		t.Errorf("%s", doc.JSON())
	}
	for text, want := range map[string]string{
		"providers: {web: {upstream: 'https://x/${API_KEY}'}}":                                                   "API_KEY looks like a key",
		"providers: {web: {upstream: 'https://${NOWHERE}'}}":                                                     "NOWHERE is not set",
		"providers: {web: {upstream: 'https://x', auth: {type: header, header: X, value_env: '${HOST}'}}}":       "in secret references",
		"providers: {web: {upstream: 'https://x', auth: {type: header, header: '${HOST}', value_env: API_KEY}}}": "in secret references",
		"providers: {web: {upstream: 'https://x', accounts: {a: {keys: [{value_env: '${HOST}'}]}}}}":             "in secret references",
		"providers: {web: {upstream: 'https://{{host}}'}}":                                                       "not expanded in this form",
		"rate_limit: {global: {rate: '${HOST}'}}":                                                                "is not a valid rate",
	} {
		if _, _, err := ParseFile([]byte(text), lookup); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	if _, _, err := Parse([]byte("rate_limit: {global: {rate: '${RATE}'}}")); err == nil {
		t.Error("a document that does not come from a file has an environment")
	}
}
