package explain

import (
	"strings"
	"testing"
)

// What an operator reads, by what a node says.
func TestWords(t *testing.T) {
	limits := []Limit{{Name: "per_ip", Verdict: Passed, Left: 199}, {Name: "global", Verdict: Refused, Wait: 0.25}, {Name: "zerion", Left: 500}}
	closed := Breaker{State: "closed"}
	for name, row := range map[string]struct {
		r    Request
		want string // the cause, and what each part has said
	}{
		"refused by a limit": {
			Request{RequestID: "a", Provider: "zerion", Status: 429, ErrorType: "rate_limit", Detail: "the limit global of 10/s with a burst of 20 is used up", Limits: limits, Breaker: closed},
			`the limit global of 10/s with a burst of 20 is used up
			limit per_ip: let it pass; 199 left on this node
			limit global: refused it; 0 left on this node, more in 250ms
			limit zerion: 500 left on this node
			breaker: is closed`,
		},
		"would be refused": {
			Request{Provider: "zerion", Status: 429, ErrorType: "rate_limit", Detail: "the limit is used up", Limits: limits[:2]},
			`the limit is used up
			limit per_ip: would let it pass; 199 left on this node
			limit global: would refuse it; 0 left on this node, more in 250ms`,
		},
		"no answer in time": {
			Request{RequestID: "a", Provider: "zerion", Status: 504, ErrorType: "timeout", Detail: "the provider did not respond in time", Attempts: 3,
				Tries: []Try{{Status: 502, Outcome: "status_5xx", Latency: 12.3}, {Outcome: "connection_broken", Latency: 0.1}, {Outcome: "timeout", Latency: 30_000}},
				Cache: Cache{Answer: "miss", Why: "miss"}, Breaker: Breaker{State: "closed", Failures: 3}},
			`the provider did not respond in time, on the last of 3 attempts
			cache: had nothing stored for it
			breaker: is closed after 3 failures in a row
			provider: was sent the request 3 times: status 502 after 12ms, then connection broken after 1ms, then timeout after 30s`,
		},
		"breaker open": {
			Request{RequestID: "a", Status: 503, ErrorType: "circuit_breaker", Detail: "its circuit breaker is open", Breaker: Breaker{State: "open", Failures: 5, Wait: 12.34}},
			`its circuit breaker is open
			breaker: is open after 5 failures in a row; the provider is tried again in 12.3s`,
		},
		"route's breaker open": {
			Request{RequestID: "a", Status: 503, ErrorType: "circuit_breaker", Detail: "its circuit breaker is open",
				Breaker: Breaker{State: "closed", Failures: 1, FailingRoute: "eth_call", OpenFor: "route", Wait: 2}},
			`its circuit breaker is open
			breaker: is open for this route only; the route eth_call keeps failing; the provider is tried again in 2s`,
		},
		"breaker held open": {
			Request{RequestID: "a", Status: 503, ErrorType: "circuit_breaker", Detail: "its circuit breaker is open", Breaker: Breaker{State: "open", Wait: 600, Forced: "ann: maintenance"}},
			`its circuit breaker is open
			breaker: is open, by order of ann: maintenance`,
		},
		"account paused, key disabled": {
			Request{RequestID: "a", Status: 503, ErrorType: "credential_missing", Detail: "this node has no key for the provider",
				Accounts: []Account{{Name: "main", Paused: true, Keys: []Key{{"1", "ok"}}}, {Name: "spare", Keys: []Key{{"1", "disabled"}, {"2", "missing"}}}}},
			`no account of the provider can be used: main is paused by an operator; spare has no key that can be used: the key 1 is disabled by an operator, the key 2 is missing on this node
			account main: is paused by an operator
			account spare: has no key that can be used: the key 1 is disabled by an operator, the key 2 is missing on this node`,
		},
		"window spent": {
			Request{RequestID: "a", Status: 429, ErrorType: "rate_limit", Detail: "the window month is used up",
				Accounts: []Account{{Name: "main", Keys: []Key{{"1", "ok"}}, Windows: []Limit{{Name: "month", Verdict: Refused, Wait: 3600}, {Name: "minute", Closed: true, Wait: 30}}}}},
			`the window month is used up
			account main: has a key that can be used
			window month of main: refused it; 0 left, more in 1h0m0s
			window minute of main: is closed for 30s: the provider has said that it is used up`,
		},
		"a stored response in place of the provider's": {
			Request{RequestID: "a", Status: 200, ErrorType: "degraded_cache", Cache: Cache{Answer: "stale", Degraded: "upstream_error", Age: 70}, Attempts: 1},
			`a stored response was served in place of the provider's, because the provider has failed
			cache: served a response that was stored 70 s ago, which is not fresh any more
			provider: was sent the request once`,
		},
		"the provider's own answer":  {Request{RequestID: "a", Status: 502, ErrorType: "upstream_5xx", Attempts: 1}, "the provider returned 502\nprovider: was sent the request once"},
		"somebody else's answer":     {Request{RequestID: "a", Status: 502, ErrorType: "upstream_5xx", Cache: Cache{Answer: "merged"}}, "the provider returned 502 to an identical concurrent request\ncache: merged it with an identical request"},
		"a fault of the proxy":       {Request{RequestID: "a", Status: 500, ErrorType: "connection_broken", Detail: "the proxy failed", Attempts: 1}, "the proxy failed\nprovider: was sent the request once"},
		"a hit":                      {Request{RequestID: "a", Status: 200, Cache: Cache{Answer: "hit", Age: 3}}, "it was served from the cache\ncache: served a response that was stored 3 s ago"},
		"would be a hit":             {Request{Status: 200, Cache: Cache{Answer: "hit", Age: 3}}, "it would be served from the cache\ncache: would serve a response that was stored 3 s ago"},
		"would be sent":              {Request{Destination: "GET https://api.example.com/a"}, "no limit or rule stops it: it would be sent to the provider\nprovider: would be sent GET https://api.example.com/a"},
		"would be charged":           {Request{Account: "main", Key: "1", Units: 2.5, Accounts: []Account{{Name: "main"}}}, "no limit or rule stops it: it would be sent to the provider\naccount main: would be charged 2.5 units, with the key 1"},
		"no provider has the prefix": {Request{RequestID: "a", Status: 404, ErrorType: "not_found", Detail: "no provider has a prefix that matches this path"}, "no provider has a prefix that matches this path"},
	} {
		row.r.Words()
		lines := []string{row.r.Cause}
		for _, s := range row.r.Said {
			lines = append(lines, s.By+": "+s.Text)
		}
		if got, want := strings.Join(lines, "\n"), strings.ReplaceAll(row.want, "\t", ""); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, want)
		}
	}
}
