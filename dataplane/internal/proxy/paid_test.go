package proxy

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

func TestWhyPaid(t *testing.T) {
	get := func(fields ...string) string { return request("GET /api/x", fields...) }
	call := func(field string) string {
		const body = `{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}`
		return request("POST /api/", field, "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(body))) + body
	}
	jobs := []string{get("x-job-id: 1", "X-Team: a"), get("x-job-id: 2", "X-Team: a")}
	for name, test := range map[string]struct {
		requests []string
		pause    time.Duration
		response []string
		key      *config.KeyRules
		isRPC    bool
		want     string
	}{
		"hit":              {requests: []string{get(), get()}, want: "miss=1"},
		"expired":          {requests: []string{get(), get()}, pause: 61 * time.Second, want: "miss=1 expired=1"},
		"header":           {requests: jobs, want: "miss=1 headerX-Job-Id=1"},
		"header of a call": {requests: []string{call("X-Job-Id: 1"), call("X-Job-Id: 2")}, isRPC: true, want: "miss=1 headerX-Job-Id=1"},
		"normalized":       {requests: jobs, key: &config.KeyRules{Normalize: true}, want: "miss=1 headerX-Job-Id=1"},
		"new header":       {requests: []string{get(), get("X-Env: testnet")}, want: "miss=1 variant=1"},
		"absent header":    {requests: []string{get("X-Job-Id: 1"), get()}, want: "miss=1 variant=1"},
		"expired anyway":   {requests: jobs, pause: 61 * time.Second, want: "miss=2"},
		"remedy":           {requests: jobs, key: &config.KeyRules{Ignore: []string{"X-Job-Id"}}, want: "miss=1"},
		"intended":         {requests: jobs, key: &config.KeyRules{Add: []string{"X-Job-Id"}}, want: "miss=1 variant=1"},
		"vary":             {requests: jobs, response: []string{"Vary: X-Job-Id"}, want: "miss=1 variant=1"},
		"odd name":         {requests: []string{get("X-'$a: 1"), get("X-'$a: 2")}, want: "miss=1 header=1"},
		"spelling":         {requests: []string{get("Accept: */*"), get("Accept-Encoding: gzip")}, want: "miss=1 spelling=1"},
		"no-cache":         {requests: []string{get(), get("Cache-Control: no-cache")}, want: "miss=1 no_cache=1"},
		"cookie":           {requests: []string{get("Cookie: a=b")}, want: "credentials=1"},
		"set-cookie":       {requests: []string{get()}, response: []string{"Set-Cookie: a=b"}, want: "set_cookie=1"},
		"no-store":         {requests: jobs, response: []string{"Cache-Control: no-store"}, want: "unstorable=2"},
		"write":            {requests: []string{request("DELETE /api/x")}, want: "uncacheable=1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCachedBench(t, func(doc *config.Document) {
				api := doc.Providers["api"]
				api.CacheKey = test.key
				if test.isRPC {
					api.Protocol, api.JSONRPC = config.ProtocolJSONRPC, plainRPC()
				}
				doc.Providers["api"] = api
			})
			c.answer(reply("200 OK", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, test.response...))
			for _, raw := range test.requests {
				c.bench.do(raw)
				for c.proxy.InFlight() > 0 {
					runtime.Gosched()
				}
				c.skip(test.pause)
			}
			var got []string
			for _, paid := range c.metrics.Provider("api").PaidLastDay() {
				got = append(got, fmt.Sprint(paid.Reason, paid.Header, "=", paid.Requests))
			}
			if strings.Join(got, " ") != test.want {
				t.Errorf("got %v, want %s", got, test.want)
			}
		})
	}
}
