package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	revisions "apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

// Each line is run against the same document, by a controller that only merges the patch.
func TestEverydayChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	doc, _, err := config.Parse([]byte(`
accounts: {both: {plan: alchemy-free, keys: [{value_env: A}]}}
providers:
  coingecko: {preset: coingecko-demo}
  alchemy: {preset: alchemy-free, accounts: {default: {use: both}}}
  openai: {preset: openai, timeout: {read: 7s}, cache_mode: default, cache_ttl: 5s}
  plain: {upstream: "https://example.org"}
callers: {job: {addresses: [10.0.0.0/8], priority: low, budgets: {coingecko: {monthly: {limit: 5, per: month}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/revisions/") {
			_, _ = w.Write(encode(object{"presets": doc.Presets()}))
			return
		}
		if r.Method == http.MethodGet {
			_, _ = w.Write(doc.JSON())
			return
		}
		patch, _ := io.ReadAll(r.Body)
		merged, warnings, err := revisions.Merge(doc, patch)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = w.Write(encode(object{"detail": err.Error()}))
			return
		}
		_, _ = w.Write(encode(object{"revision": 2, "warnings": warnings, "changes": revisions.Diff(doc, merged)}))
	}))
	defer controller.Close()
	s := newShell(t)
	s.env["APIPROXY_SERVER"] = controller.URL
	for _, row := range []struct {
		line string
		code int
		says string
	}{
		{"config set proxy.cache_ttl 30s", Done, "proxy.cache_ttl: 1m -> 30s"},
		{"config set proxy.cache_ttl=30s", Done, "proxy.cache_ttl: 1m -> 30s"},
		{"config set proxy.cache_ttl", Misused, "PATH VALUE"},
		{"config set proxy.cache_tll 30s", Failed, "did you mean cache_ttl?"},
		{"config set proxy.cache_tll=", Failed, "did you mean cache_ttl?"},
		{"config set plans.coingeko-demo.windows.month.limit 5", Failed, "did you mean coingecko-demo?"},
		{"config set plans.coingecko-demo.windows.mnth.limit 5", Failed, "did you mean month?"},
		{"config set providers.coingecko.plan coingeko-basic", Failed, "coingecko-basic"},
		{"config set callers.jobb.priority high", Failed, "did you mean job?"},
		{"config unset callers.job.priority", Done, "low -> (absent)"},
		{"config unset callers.job.priorty", Failed, "did you mean priority?"},
		{"callers set job --priority high max_wait=2s", Done, "max_wait: (absent) -> 2s\ncallers.job.priority: low -> high"},
		{"callers set jobb --priority high", Failed, "did you mean job?"},
		{"callers set job", Misused, "what to change"},
		{"budgets set job/coingecko monthly 2k", Done, "monthly.limit: 5 -> 2000"},
		{"budgets set job/coingecko day 7 --enforce=false", Done, `{"enforce":false,"limit":7,"per":"day"}`},
		{"budgets set job/coingecko month 100", Done, "monthly.limit: 5 -> 100"},
		{"config unset providers.openai.timeout", Done, "7s -> 15m"},
		{"config unset providers.openai.cache_mode", Done, "-> rfc9111"},
		{"config unset providers.openai.cache_ttl", Done, "5s -> (absent)"},
		{"config unset providers.coingecko.plan", Done, "config set providers.coingecko.plan="},
		{"config set providers.openai.timeout=", Done, "7s -> 30s"},
		{"config unset callers.job.addresses.1", Misused, "inside a list"},
		{"config get --short", Done, "  coingecko:\n    preset: coingecko-demo\n  openai:"},
		{"keys add coingecko --env zk_dev_0f3a9c17be5d4c2a8e61", Misused, "(without $)"},
		{"keys add coingecko --file CG-x7Lq2mVb9RtK4wZpHn3s", Misused, "(without $)"},
		{`providers set coingecko accounts.a.keys=[{"value_env":"x7Lq2mVb9RtK4wZpHn3s"}]`, Misused, "(without $)"},
		{"budgets set job/coingeko day 7", Failed, "did you mean coingecko?"},
		{"keys add coingecko --env B -o json", Done, `"name":"2"`},
		{"keys add coingecko --env B", Done, "auth.value_env: COINGECKO_API_KEY -> (absent)"},
		{"keys add coingecko --env B --name 1", Failed, "another --name"},
		{"keys add coingecko --env COINGECKO_API_KEY", Failed, "already has this key"},
		{"keys add alchemy --env B", Done, "accounts.both.keys"},
		{"keys add coingecko/defaul --env B", Failed, "did you mean default?"},
		{"keys add plain --env B", Failed, "no plan"},
		{"keys add coingecko", Misused, "--env"},
		{"providers set coingecko accounts.default.renews.day=15", Done, `"value_env":"COINGECKO_API_KEY"`},
		{`config set providers.coingecko.accounts.spare.keys [{"value_env":"B"}]`, Done, `{"default":{"keys"`},
	} {
		code, out, problems := s.run(row.line)
		if strings.HasSuffix(row.line, "json") {
			out = strings.Join(strings.Fields(out), "")
		}
		if code != row.code || !strings.Contains(out+problems, row.says) || (code == Done && strings.Contains(problems, "is not used")) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", row.line, code, row.code, row.says, out, problems)
		}
	}
}
