package cluster

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

// manyWays is a configuration in which requests can fail in many ways.
const manyWays = `
rate_limit:
  global: {rate: 100000}
  per_ip: {rate: 1/h, burst: 2}
  per_provider: {coingecko: {rate: 100000}}
proxy: {max_body_size: 1KiB, trusted_proxies: [127.0.0.0/8], unknown_callers: allow}
plans: {small: {unit: credits, windows: {day: {limit: 10, per: day}}, costs: [{path: /status/201, cost: 11}, {path: /status/202, cost: 7}]}}
providers:
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", cache_mode: "off", retry: {times: 0}, auth: {type: basic, username_env: ZERION_API_KEY}}
  coingecko: {prefix: /coingecko/, upstream: "http://127.0.0.1:1", auth: {type: none}}
  alchemy: {prefix: /alchemy/, upstream: "http://127.0.0.1:1", plan: small, auth: {type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}}
  silent: {prefix: /silent/, upstream: "http://%s", timeout: {read: 50ms}, retry: {times: 1, delay: 1ms}, auth: {type: none}}
  absent: {prefix: /absent/, upstream: "http://127.0.0.1:1", retry: {times: 0}, auth: {type: none}}
  keyless: {prefix: /keyless/, upstream: "http://127.0.0.1:1", auth: {type: header, header: X-Key, value_env: NOBODY_HAS_THIS}}
`

// Whatever goes wrong with a request, the controller names the cause, whichever node has
// served it.
func TestExplainNamesTheCause(t *testing.T) { e2e.Virtual(t, testExplainNamesTheCause) }

func testExplainNamesTheCause(t *testing.T) {
	silent, err := e2e.NewHost(t, "silent").Listen(t.Context(), net.ListenConfig{}, ":0") // the system accepts, and nobody answers
	rig.Must(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	b := start(t, 2, fmt.Sprintf(manyWays, silent.Addr()))
	fault := func(f fakeprovider.Fault) func() {
		f.Provider = "zerion"
		return func() { b.Fault(f) }
	}
	order := func(method, path, body string) func() { return func() { b.API(method, "/api/v1/"+path, body) } }
	const again = "/zerion/status/200"
	for i, row := range []struct {
		name   string
		before func()
		target string
		body   string
		status int
		kind   string
		want   []string // in the cause, then in what was said
	}{
		{"timeout", nil, "/silent/a", "", 504, "timeout", []string{"the provider did not respond in time, on the last of 2 attempts", "provider was sent the request 2 times: timeout after"}},
		{"reset", fault(fakeprovider.Fault{ResetRate: 1}), again, "", 502, "connection_broken", []string{"ended the connection", "breaker is closed after 1 failure"}},
		{"bad gateway", fault(fakeprovider.Fault{ErrorRate: 1, Status: 502}), again, "", 502, "upstream_5xx", []string{"the provider returned 502"}},
		{"not found there", b.Provider.ClearFaults, "/zerion/status/404", "", 404, "upstream_4xx", []string{"the provider returned 404"}},
		{"connection refused", nil, "/absent/a", "", 502, "connection_refused", []string{"refused the connection"}},
		{"body too large", nil, again, strings.Repeat("x", 2000), 413, "request_too_large", []string{"proxy.max_body_size"}},
		{"unknown provider", nil, "/zerio/a", "", 404, "not_found", []string{"no provider has a prefix"}},
		{"no key", nil, "/keyless/a", "", 503, "credential_missing", []string{"this node has no key"}},
		{"provider's limit", order("PUT", "limits/per_provider/coingecko?wait=30s", `{"rate":0}`), "/coingecko/a", "", 429, "rate_limit", []string{"the limit per_provider/coingecko of 0/s", "limit per_ip let it pass", "limit coingecko refused it; 0 left"}},
		{"more than the plan can pay", nil, "/alchemy/status/201", "", 422, "over_plan", []string{"costs more than the window day"}},
		{"breaker open", func() {
			order("POST", "breakers/zerion/trip", `{"reason":"maintenance"}`)()
			b.Everywhere("zerion", "open")
		}, again, "", 503, "circuit_breaker", []string{"circuit breaker is open", "breaker is open, by order of admin: maintenance"}},
		{"account paused", order("POST", "accounts/alchemy/default/pause?wait=30s", "{}"), "/alchemy/status/200", "", 429, "rate_limit", []string{"paused by an operator", "account default is paused by an operator"}},
		{"key disabled", func() {
			order("POST", "accounts/alchemy/default/resume?wait=30s", "{}")()
			order("POST", "accounts/alchemy/default/keys/1/disable?wait=30s", "{}")()
		}, "/alchemy/status/200", "", 503, "credential_missing", []string{"default has no key that can be used: the key 1 is disabled by an operator"}},
		{"window used up", func() {
			order("POST", "accounts/alchemy/default/keys/1/enable?wait=30s", "{}")()
			order("PUT", "accounts/alchemy/default/windows/day/used?wait=30s", `{"used":9}`)()
		}, "/alchemy/status/202", "", 429, "rate_limit", []string{"the window day of account alchemy/default, 10 credits per day, is used up", "window day of default refused it"}},
		{"global limit", order("PUT", "limits/global?wait=30s", `{"rate":0}`), again, "", 429, "rate_limit", []string{"the limit global of 0/s", "limit global refused it; 0 left"}},
	} {
		if row.before != nil {
			row.before()
		}
		id, node := fmt.Sprintf("case-%d", i), i%2
		method := "GET"
		if row.body != "" {
			method = "POST"
		}
		a, err := b.Try(method, b.URL(node)+row.target, row.body, "X-Request-ID", id, "X-Forwarded-For", fmt.Sprintf("203.0.113.%d", i))
		if err != nil || a.Status != row.status {
			t.Errorf("%s: %d %s %v, want %d", row.name, a.Status, a.Body, err, row.status)
			continue
		}
		r := b.Explained(id)
		if r.Node != b.Nodes[node].ID() || r.Status != row.status || r.ErrorType != row.kind {
			t.Errorf("%s: %+v", row.name, r)
		}
		said := r.Cause
		for _, s := range r.Said {
			said += "\n" + s.By + " " + s.Text
		}
		for j, want := range row.want {
			if text := []string{r.Cause, said}[min(j, 1)]; !strings.Contains(text, want) {
				t.Errorf("%s: it is not said that %q:\n%s", row.name, want, said)
			}
		}
	}
}
