package commands

import (
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestStatedLimits(t *testing.T) {
	free := http.Header{"Ratelimit-Org-Second-Limit": {"1"}, "Ratelimit-Org-Day-Limit": {"300"}}
	paid := http.Header{"Ratelimit-Org-Day-Limit": {"2000"}, "X-Provider-Account": {"b"}}
	const two = "zerion-demo, accounts: {a: {keys: [{value_env: A}]}, b: {keys: [{value_env: B}]}}"
	for _, row := range []struct {
		preset     string
		header     http.Header
		body, want string
	}{
		{"zerion", free, "", `{"preset":"zerion-demo","preset_command":"apiproxy providers set p preset=zerion-demo"}`},
		{"zerion-demo", free, "", `{"preset":"zerion-demo"}`},
		{"zerion-developer", free, "", `{"limits":[{"window":"day","stated":300,"configured":2000},{"window":"second","stated":1,"configured":3}],` +
			`"preset":"zerion-demo","preset_command":"apiproxy providers set p preset=zerion-demo","unstated":["p/month"]}`},
		{two, free, "", `{"preset":"zerion-demo","unknown_account":true}`},
		{two, paid, "", `{"limits":[{"window":"day","stated":2000,"configured":300,"command":"apiproxy limits set p/b/day 2000"}],` +
			`"preset":"zerion-developer","preset_command":"apiproxy providers set p accounts.b.plan=zerion-developer","unstated":["p/b/second"]}`},
		{"zerion-demo", http.Header{"Ratelimit-Org-Second-Limit": {"0"}, "Ratelimit-Org-Day-Limit": {"NaN"}}, "", `{}`},
		{"coingecko-pro", nil, `{"monthly_call_credit":100000}`, `{"preset":"coingecko-pro"}`},
		{"coingecko", nil, `{"monthly_call_credit":100000}`, `{"preset":"coingecko-basic","preset_command":"apiproxy providers set p preset=coingecko-basic"}`},
		{"coingecko", nil, `{"rate_limit_request_per_minute":500}`, `{}`},
		{"coinmarketcap-basic", nil, `{"data":{"plan":{"credit_limit_monthly":20000,"rate_limit_minute":50}}}`,
			`{"limits":[{"window":"month","stated":20000,"configured":15000,"command":"apiproxy limits set p/month 20000"}]}`},
		{"github-token", http.Header{"X-Ratelimit-Limit": {"30"}, "X-Ratelimit-Resource": {"search"}}, "", `{}`},
	} {
		doc, _, err := config.Parse([]byte("providers: {p: {preset: " + row.preset + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		usual, _ := probeFor("p", new(doc.Providers["p"]))
		s := newStatement(doc, "p", usual, row.header)
		s.readBody(&http.Response{StatusCode: http.StatusOK, Header: row.header}, []byte(row.body))
		if got := strings.TrimSpace(string(encode(s.compare()))); got != row.want {
			t.Errorf("%s with %v %s:\n got %s\nwant %s", row.preset, row.header, row.body, got, row.want)
		}
	}
}
