package config

import (
	"fmt"
	"strings"
	"testing"
)

func withWindow(window, costs string) string {
	return "plans:\n  p: {windows: {w: {" + window + "}}, costs: [" + costs + "]}\nproviders:\n  up: {upstream: 'https://example.org', plan: p}\n"
}

func TestSpellings(t *testing.T) {
	const month, auth = "limit: 30M, per: month", "providers: {up: {upstream: 'https://example.org', auth: {value_env: KEY, "
	same := map[string]string{
		withWindow(month, "{path: /x, cost: 3,000}"): withWindow(month, "{path: /x, cost: 3000}"),
		"$schema: s.json\nx-a: &a {rate: 5, burst: 9}\nx-b: &b {rate: 6, hold: 1d}\nrate_limit: {global: {burst: 1_000, <<: [*a, *b]}}\n---\n": "rate_limit: {global: {rate: 5, burst: 1000, hold: 24h}}",
		auth + "type: bearer}}}": auth + "type: header, header: Authorization, template: 'Bearer {key}'}}}",
	}
	for typed, meant := range map[string]string{
		"limit: 30_000_000, per: Month": month, "limit: 30,000,000, per: 1 month": month, `limit: "30000000", per: month`: month,
		"limit: 100K, per: 1d": "limit: 100k, per: day", "limit: 5, per: 1 day": "limit: 5, per: day", "limit: 5, per: 7 days": "limit: 5, per: 168h",
		"limit: 5, per: second": "limit: 5, per: 1s", month + ", warn: 80 %": month + ", warn: 80%",
	} {
		same[withWindow(typed, "")] = withWindow(meant, "")
	}
	for typed, meant := range same {
		got, _, err := Parse([]byte(typed))
		if want, _, _ := Parse([]byte(meant)); err != nil || !got.Equal(want) {
			t.Errorf("%s is not read as %s: %v", typed, meant, err)
		}
	}
}

func TestNothingIsMisreadSilently(t *testing.T) {
	const day = "limit: 100, per: day"
	for text, want := range map[string]string{
		withWindow(day, "{path: /x, cost: 1,5}"):                                                "is not a thousands separator",
		withWindow(day, "{path: /x, cost: 0,500}"):                                              "is not a thousands separator",
		withWindow("limit: 100.000, per: day", ""):                                              "write 100000",
		withWindow("limit: 30m, per: day", ""):                                                  "is not an amount",
		withWindow(day, "{http_method: GTE, cost: 2}"):                                          "not a common method",
		`providers: {a: {preset: zerion, cache_bypass: ["/jobs/{id}"]}}`:                        "placeholder",
		"providers: {a: {preset: coingecko-free}}":                                              "coingecko-demo",
		"rate_limit: {global: {rate: 10000/month}}":                                             "per: month",
		withWindow(day, `{path: "/coins/{id}", cost: 2}`):                                       "placeholder",
		withWindow(day, "{path: /up/coins, cost: 2}"):                                           "begins with the prefix",
		withWindow(day, "{rpc: eth_call, cost: 2}"):                                             "protocol: jsonrpc",
		withWindow(day, `{path: "/a/*", cost: 2}, {path: "/a/*/b", http_method: GET, cost: 3}`): "never reached",
	} {
		if _, warnings, err := Parse([]byte(text)); !strings.Contains(fmt.Sprint(warnings, err), want) {
			t.Errorf("%s: %v, %v; want %q", text, warnings, err, want)
		}
	}
}

func TestPlanVariableNamesItsProvider(t *testing.T) {
	_, _, err := DefaultFor(func(name string) (string, bool) {
		return map[string]string{"COINGECKO_PLAN": "alchemy-free"}[name], true
	})
	if err == nil || !strings.Contains(err.Error(), "COINGECKO_PLAN") {
		t.Error(err)
	}
}
