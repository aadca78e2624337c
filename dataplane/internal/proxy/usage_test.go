package proxy

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Whatever becomes of a request, it is one of those that the usage of the account tells of,
// and has units only where the provider took them or a window refused.
func TestEachRequestIsInTheUsage(t *testing.T) {
	const get = "GET /api/x HTTP/1.1\r\nHost: proxy\r\n\r\n"
	one := config.Limit{Rate: mustRate(t, "1/h"), Burst: 1}
	for _, row := range []struct {
		name, request string
		change        func(*config.Document)
		paused        bool
		status        int
		want          wire.Amounts // of two requests, in units
	}{
		{"served", get, nil, false, 200, wire.Amounts{Requests: 2, Charged: 20}},
		{"refused by a window", get, withPlan(t, `{windows: {day: {limit: 10, per: day}}, costs: [{path: "*", cost: 10}]}`), false, 429,
			wire.Amounts{Requests: 2, Charged: 10, Refused: 10}},
		{"refused by per_ip", get, func(d *config.Document) { d.RateLimit.PerIP = &config.IPLimit{Limit: one, IPv6Prefix: 64} }, false, 429, wire.Amounts{Requests: 2, Charged: 10}},
		{"refused by the provider's limit", get, func(d *config.Document) {
			d.RateLimit.PerProvider = map[string]*config.Limit{"api": &one}
		}, false, 429, wire.Amounts{Requests: 2, Charged: 10}},
		{"refused because accounts are paused", get, nil, true, 429, wire.Amounts{Requests: 2, Refused: 20}},
		{"not supported", strings.Replace(get, "Host", "Upgrade: websocket\r\nHost", 1), nil, false, 501, wire.Amounts{Requests: 2}},
		{"too dear", get, withPlan(t, `{windows: {day: {limit: 5, per: day}}, costs: [{path: "*", cost: 10}]}`), false, 422, wire.Amounts{Requests: 2}},
	} {
		b := newBench(t, replies(nil, okReply), func(d *config.Document) {
			withPlan(t, `{windows: {day: {limit: 1000, per: day}}, costs: [{path: "*", cost: 10}]}`)(d)
			if row.change != nil {
				row.change(d)
			}
		})
		if row.paused {
			b.state.Closures().Get("account/api/default").Close(b.proxy.Clock(), closure.Forever, "a test")
		}
		b.do(row.request)
		if resp, body := b.do(row.request); resp.StatusCode != row.status {
			t.Errorf("%s: %d %s", row.name, resp.StatusCode, body)
		}
		b.lines(2)
		b.proxyIdle()
		var sum wire.Amounts
		for _, u := range b.state.Usage() {
			sum = sum.Plus(u.Amounts)
		}
		row.want.Charged *= int64(config.Unit)
		row.want.Refused *= int64(config.Unit)
		if sum != row.want {
			t.Errorf("%s: %+v, want %+v", row.name, sum, row.want)
		}
	}
}

// usageByRule sends the requests, and returns the requests, calls, charged units and refused units of each rule.
func usageByRule(t *testing.T, change func(*config.Provider), requests ...string) string {
	b := newChainBench(t, "", withPlan(t, `{windows: {day: {limit: 1M, per: day}}, costs: [{rpc: a, cost: 10}, {rpc: b, cost: 26}, {rpc: free, cost: 0}]}`),
		func(d *config.Document) {
			api := d.Providers["api"]
			change(&api)
			d.Providers["api"] = api
		})
	for _, methods := range requests {
		var calls []string
		for i, method := range strings.Fields(methods) {
			calls = append(calls, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":["latest"]}`, i, method))
		}
		body := strings.Join(calls, ",")
		if len(calls) > 1 {
			body = "[" + body + "]"
		}
		b.do(fmt.Sprintf("POST /api/ HTTP/1.1\r\nHost: proxy\r\nX-Forwarded-User: u\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
	}
	b.proxyIdle()
	var rows []string
	for _, u := range b.state.Usage() {
		rows = append(rows, fmt.Sprint(u.Name, ": ", u.Requests, u.Requests+u.MoreCalls, config.Units(u.Charged), config.Units(u.Refused)))
	}
	return strings.Join(rows, "; ")
}

func TestEachRuleCountsItsCalls(t *testing.T) {
	for methods, want := range map[string]string{
		"a":        "a: 1 1 10 0",
		"b b b":    "b: 1 3 78 0",
		"a b b":    "a: 1 1 10 0; b: 0 2 52 0",
		"b a b":    "a: 0 1 10 0; b: 1 2 52 0",
		"a free a": "a: 1 2 20 0; free: 0 1 0 0",
	} {
		if got := usageByRule(t, func(*config.Provider) {}, methods); got != want {
			t.Errorf("%s: got %s, want %s", methods, got, want)
		}
	}
}

func TestRefusalsByPerUserAreInTheUsage(t *testing.T) {
	perUser := func(p *config.Provider) { p.PerUser = &config.UserLimit{Rate: mustRate(t, "1/h"), Burst: 52} }
	for requests, want := range map[string]string{
		"b,b,b,b":     "b: 4 4 52 52",
		"b b,a b":     "a: 1 1 0 10; b: 1 3 52 26",
		"b b b":       "b: 1 3 52 26",
		"b b,b b b b": "b: 2 6 52 104",
	} {
		if got := usageByRule(t, perUser, strings.Split(requests, ",")...); got != want {
			t.Errorf("%s: got %s, want %s", requests, got, want)
		}
	}
}
