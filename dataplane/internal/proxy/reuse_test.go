package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/config"
)

// An answer without a body leaves its connection in step, whatever length it tells
// of: that is the length which a GET would have had.
func TestConnectionsAfterBodilessAnswers(t *testing.T) {
	const poison = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\npoison"
	for name, tc := range map[string]struct {
		request, answer string
		connections     int64 // for five requests
	}{
		"HEAD with a length":  {request("HEAD /api/x"), "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n", 1},
		"HEAD with chunks":    {request("HEAD /api/x"), "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", 1},
		"HEAD of what is not": {request("HEAD /api/x"), "HTTP/1.1 404 Not Found\r\nContent-Length: 100\r\n\r\n", 1},
		"304 with a length":   {request("GET /api/x", `If-None-Match: "a"`), "HTTP/1.1 304 Not Modified\r\nETag: \"a\"\r\nContent-Length: 100\r\n\r\n", 1},
		"304 with chunks":     {request("GET /api/x", `If-None-Match: "a"`), "HTTP/1.1 304 Not Modified\r\nTransfer-Encoding: chunked\r\n\r\n", 1},
		"204 with no length":  {request("GET /api/x"), "HTTP/1.1 204 No Content\r\nContent-Length: 0\r\n\r\n", 1},
		// What announces a body that must not be, or sends one, is not trusted.
		"204 with a length": {request("GET /api/x"), "HTTP/1.1 204 No Content\r\nContent-Length: 100\r\n\r\n", 5},
		"204 to a HEAD":     {request("HEAD /api/x"), "HTTP/1.1 204 No Content\r\nContent-Length: 100\r\n\r\n", 5},
		"HEAD with a body":  {request("HEAD /api/x"), "HTTP/1.1 200 OK\r\nContent-Length: 51\r\n\r\n" + poison, 5},
		"304 with a body":   {request("GET /api/x", `If-None-Match: "a"`), "HTTP/1.1 304 Not Modified\r\nContent-Length: 51\r\n\r\n" + poison, 5},
		"the provider ends": {request("HEAD /api/x"), "HTTP/1.1 200 OK\r\nContent-Length: 100\r\nConnection: close\r\n\r\n", 5},
	} {
		t.Run(name, func(t *testing.T) {
			var connections atomic.Int64
			b := newBench(t, func(c net.Conn) {
				connections.Add(1)
				replies(nil, tc.answer)(c)
			}, nil)
			for range 5 {
				resp, body := b.do(tc.request)
				if got := resp.Status[:3]; got != tc.answer[9:12] || body != "" {
					t.Errorf("%s %q", resp.Status, body)
				}
			}
			if got := connections.Load(); got != tc.connections {
				t.Errorf("%d connections, want %d", got, tc.connections)
			}
		})
	}
}

// A connection that was idle for long may be closed as a request comes. Only one that
// can be sent again takes it.
func TestRestedConnections(t *testing.T) {
	for _, tc := range []struct {
		method, body string
		idle         time.Duration
		connections  int64 // for two requests
	}{
		{"GET", "", time.Minute, 1},
		{"PUT", "new", time.Minute, 1},
		{"POST", call("1", `eth_getBalance ["0xa","latest"]`), time.Minute, 1},
		{"POST", call("1", `eth_sendRawTransaction ["0x1"]`), time.Minute, 2},
		{"POST", call("1", `eth_sendRawTransaction ["0x1"]`), 10 * time.Second, 1},
		{"PATCH", "new", time.Minute, 2},
	} {
		clocktest.Virtual(t, func(t *testing.T) {
			var connections atomic.Int64
			b := newProxyOn(t, newMemoryNetwork(), func(c net.Conn) {
				connections.Add(1)
				replies(nil, okReply)(c)
			}, speaksRPC)
			for n := range 2 {
				ctx := requestCtx(t, fmt.Sprintf("%s /api/x HTTP/1.1\r\nHost: proxy\r\nContent-Length: %d\r\n\r\n", tc.method, len(tc.body)))
				ctx.Request.SetBodyStream(strings.NewReader(tc.body), len(tc.body))
				if fast.Serve(ctx, b.proxy); ctx.Response.StatusCode() != 200 {
					t.Errorf("%s %s, answer %d: %s", tc.method, tc.body, n+1, &ctx.Response)
				}
				time.Sleep(tc.idle) // virtual
			}
			if got := connections.Load(); got != tc.connections {
				t.Errorf("%s %s after %v: %d connections, want %d", tc.method, tc.body, tc.idle, got, tc.connections)
			}
		})
	}
}

// A call that only reads and meets an idle connection which the provider is closing is
// sent again, as a GET is: no charge, no failure. One that may change something is not.
func TestReadsAreResent(t *testing.T) {
	write := call("3", `eth_sendRawTransaction ["0x1"]`)
	for name, tc := range map[string]struct {
		request string
		plain   bool // the provider speaks HTTP only
		off     bool // cache_mode: off
		status  int  // of the second answer
	}{
		"a read":                   {request: post(call("1", `eth_getBalance ["0xa","latest"]`)), status: 200},
		"one that is not stored":   {request: post(call("1", `eth_getBalance ["0xa","pending"]`)), status: 200},
		"not in cache_methods":     {request: post(call("1", `eth_getTransactionCount ["0xa","latest"]`)), status: 200},
		"a batch of reads":         {request: post(batch(call("1", "eth_chainId"), call("", "eth_blockNumber"))), status: 200},
		"without a cache":          {request: post(call("1", "eth_chainId")), off: true, status: 200},
		"a write":                  {request: post(write), status: 502},
		"a batch with a write":     {request: post(batch(call("1", "eth_chainId"), write)), status: 502},
		"a method nobody knows":    {request: post(call("1", "foo_bar")), status: 502},
		"an encoded body":          {request: post(call("1", "eth_chainId"), "Content-Encoding: identity"), status: 502},
		"no call":                  {request: post(`{"method":"eth_chainId"}`), status: 502},
		"a long body":              {request: post(call("1", `eth_call ["`+strings.Repeat("x", 70<<10)+`"]`)), status: 502},
		"a PATCH":                  {request: strings.Replace(post(call("1", "eth_chainId")), "POST", "PATCH", 1), status: 502},
		"no provider of JSON-RPC":  {request: post(call("1", "eth_chainId")), plain: true, status: 502},
		"a GET":                    {request: request("GET /api/x"), status: 200},
		"a GET of a plain service": {request: request("GET /api/x"), plain: true, status: 200},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int64
			b := newBench(t, func(c net.Conn) {
				r := bufio.NewReader(c)
				for {
					if _, err := readRequest(r); err != nil {
						return
					}
					if asked.Add(1) == 2 {
						return // closes as the request comes
					}
					if _, err := io.WriteString(c, reply("200 OK", "{}", jsonType, "Cache-Control: no-store")); err != nil {
						return
					}
				}
			}, func(doc *config.Document) {
				if !tc.plain {
					speaksRPC(doc)
				}
				api := doc.Providers["api"]
				api.Retry.Times = 0
				if tc.off {
					api.CacheMode = config.CacheOff
				}
				doc.Providers["api"] = api
				doc.RateLimit.PerProvider = map[string]*config.Limit{"api": {Rate: mustRate(t, "1/h"), Burst: 3}}
			})
			b.proxy.Cache = b.state.Cache()
			for n, want := range []int{200, tc.status, 200} {
				if resp, body := b.do(tc.request); resp.StatusCode != want {
					t.Errorf("answer %d: %d %s, want %d", n+1, resp.StatusCode, body, want)
				}
			}
			b.proxyIdle()
			plan, want := b.snap.Plans[0], int64(3)
			if tc.status == 200 {
				want = 4
			}
			if got := asked.Load(); got != want {
				t.Errorf("asked %d times, want %d", got, want)
			}
			if left := plan.Limit.Peek(b.proxy.Clock()).Remaining; left != 0 {
				t.Errorf("%d tokens left of three", left)
			}
			if active := plan.Pool.Active(); active != 0 {
				t.Errorf("%d connections in use", active)
			}
		})
	}
}
