package proxy

import (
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
