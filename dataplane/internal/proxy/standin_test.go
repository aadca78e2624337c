package proxy

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/wire"
)

func TestCopyStandsInBeyondItsLifetime(t *testing.T) {
	const (
		paced  = "coingecko-demo, stretch_ttl: {auto: true, max_age: 30m}"
		prices = "/api/api/v3/simple/price?ids="
	)
	for name, row := range map[string]struct {
		preset, control string
		stored, wanted  string
		until           time.Duration
	}{
		"no lifetime":          {"coingecko-demo", "public", "/api/x", "/api/x", 2 * time.Minute},
		"a short lifetime":     {"coingecko-demo", "max-age=5", "/api/x", "/api/x", 2 * time.Minute},
		"a long lifetime":      {"coingecko-demo", "max-age=600", "/api/x", "/api/x", 11 * time.Minute},
		"a route's lifetime":   {"coingecko-demo", "max-age=5", "/api/api/v3/coins/list", "/api/api/v3/coins/list", 31 * time.Minute},
		"items":                {"coingecko-demo", "max-age=600", prices + "a,b", prices + "b", 11 * time.Minute},
		"pacing":               {paced, "max-age=60", "/api/x", "/api/x", 31 * time.Minute},
		"paced items":          {paced, "max-age=60", prices + "a,b", prices + "b", 31 * time.Minute},
		"never paced":          {paced, "max-age=0", "/api/x", "/api/x", 2 * time.Minute},
		"a route that is live": {paced + ", cache_lifetimes: [{match: [/x], ttl: 1s}]", "public", "/api/x", "/api/x", 2 * time.Minute},
		"must-revalidate":      {paced + ", cache_ignore: []", "max-age=600, must-revalidate", "/api/x", "/api/x", 10 * time.Minute},
	} {
		for _, failure := range []string{"503 Service Unavailable", "429 Too Many Requests"} {
			for _, shared := range []bool{false, true} {
				inBubble(t, fmt.Sprint(name, " ", failure, " shared=", shared), func(t *testing.T) {
					q := newPresetBench(t, row.preset+", retry: {times: 0}, max_wait: 0s")
					if shared {
						q.share(t, new(tiertest.Memory))
					}
					q.script(func(string, int) string {
						return reply("200 OK", pricesOf("a,b"), jsonType, "Cache-Control: "+row.control)
					})
					q.fetch(row.stored).want(t, 200, 0)
					q.script(func(string, int) string { return reply(failure, "{}") })
					time.Sleep(row.until - time.Second) // virtual
					if shared {
						q.shared.Load().Flush(context.Background())
						q.state.Purge(wire.Purge{})
					}
					for range 2 { // After a 429, the node refuses the second request itself.
						q.fetch(row.wanted).want(t, 200, 0, `"b":`)
					}
					time.Sleep(2 * time.Second) // virtual
					if c := q.fetch(row.wanted); c.status == 200 {
						t.Errorf("a copy stands in after %v: %s", row.until, c.fields)
					}
				})
			}
		}
	}
}

func TestPacingDoesNotLetResultsOfCallsStandInForLonger(t *testing.T) {
	inBubble(t, "alchemy-free", func(t *testing.T) {
		q := newPresetBench(t, "alchemy-free, retry: {times: 0}, stretch_ttl: {auto: true, max_age: 30m}")
		request := &explain.Question{Method: "POST", Target: "/api", Body: call("1", "eth_gasPrice")}
		q.script(func(request string, _ int) string { return reply("200 OK", echoRPC(bodyOf(request)), jsonType) })
		q.launch(request).want(t, 200, 0)
		q.script(func(string, int) string { return errorReply })
		time.Sleep(119 * time.Second) // virtual
		q.launch(request).want(t, 200, 0, "X-Degraded")
		time.Sleep(2 * time.Second) // virtual
		q.launch(request).want(t, 503, 0)
	})
}

func TestIDsAreAddedOnlyWhereTheCacheMayServe(t *testing.T) {
	const (
		prices     = "/api/api/v3/simple/price?ids="
		overridden = ", cache_lifetimes: [{match: ['/*/price'], ttl: 1m, ignore_no_cache: true}]"
	)
	for _, row := range []struct {
		settings, fields, control string
		sent                      string
	}{
		{"", "Accept: */*", "max-age=60", "b,a"},
		{"", "Cache-Control: max-age=600", "max-age=60", "b,a"},
		{overridden, "Cache-Control: no-cache|Pragma: no-cache", "max-age=60", "b,a"},
		{"", "Cache-Control: no-cache", "max-age=60", "b"},
		{"", "Cache-Control: no-store", "max-age=60", "b"},
		{"", "Cache-Control: max-age=0", "max-age=60", "b"},
		{"", "Cache-Control: max-age=5", "max-age=60", "b"},
		{"", "Cache-Control: min-fresh=60", "max-age=60", "b"},
		{"", "Pragma: no-cache", "max-age=60", "b"},
		{"", "Accept: */*", "max-age=0", "b"},
		{"", "Accept: */*", "no-store", "b"},
	} {
		inBubble(t, row.fields+" "+row.control, func(t *testing.T) {
			q := newPresetBench(t, "coingecko-analyst"+row.settings)
			q.script(func(request string, _ int) string {
				return reply("200 OK", pricesOf(queryOfRequest(request).Get("ids")), jsonType, "Cache-Control: "+row.control)
			})
			q.fetch(prices+"a").want(t, 200, 0)
			q.fetch(prices+"b", strings.Split(row.fields, "|")...).want(t, 200, 0, pricesOf("b"))
			if !strings.HasSuffix(q.paths(), "ids="+row.sent) {
				t.Errorf("sent %s, want ids=%s last", q.paths(), row.sent)
			}
		})
	}
}

func TestIDsAreNoLongerAddedOnceResponsesCannotBeStored(t *testing.T) {
	b := newItemBench(t)
	b.prices("a", "a")
	b.serve(func(ids string) string { return reply("200 OK", pricesOf(ids), jsonType, "Cache-Control: no-store") })
	b.prices("b", "b,a")
	b.prices("b", "b")
}
