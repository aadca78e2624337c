package cluster

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestNoCacheEndsCopiesDuringAScan(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		var version atomic.Int64
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			result := func(id int) string {
				return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"v%d"}`, id, version.Load())
			}
			w.Header().Set("Content-Type", "application/json")
			switch {
			case strings.HasPrefix(string(body), "["):
				fmt.Fprint(w, "[", result(10), ",", result(11), "]")
			case strings.HasSuffix(r.URL.Path, "/large"):
				fmt.Fprint(w, result(10), strings.Repeat(" ", 100_000))
			default:
				fmt.Fprint(w, result(10))
			}
		}))
		c := e2e.Start(t, 3, fmt.Sprintf(`
proxy: {cache_ttl: 1m}
rate_limit: {}
providers:
  api: {upstream: %q, cache_mode: default}
  rpc: {upstream: %[1]q, protocol: jsonrpc, jsonrpc: {cache_methods: [getBalance]}}`, upstream.URL), e2e.Controlled)
		for i := range 900 {
			c.Client.Get(fmt.Sprint(c.URL(i%3), "/api/wallets/", i))
			time.Sleep(20 * time.Millisecond) // virtual
		}
		for _, row := range []struct{ method, path, body string }{
			{"GET", "/api/wallets/mine", ""},
			{"GET", "/api/wallets/large", ""},
			{"POST", "/rpc", numberedCalls(1, "getBalance", `"one%d"`)},
			{"POST", "/rpc", "[" + numberedCalls(2, "getBalance", `"%d"`) + "]"},
		} {
			c.Client.Try(row.method, c.URL(0)+row.path, row.body)
			want := fmt.Sprintf(`"v%d"`, version.Add(1))
			c.Client.Try(row.method, c.URL(1)+row.path, row.body, "Cache-Control", "no-cache")
			got, _ := c.Client.Try(row.method, c.URL(0)+row.path, row.body)
			if n := strings.Count(got.Body, want); n == 0 || n != strings.Count(got.Body, "result") {
				t.Errorf("%v: %.120s, want %s", row, got.Body, want)
			}
		}
	})
}

func TestPresetBypassUnderABasePath(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		var requests atomic.Int64
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, requests.Add(1)) }))
		c := e2e.Start(t, 1, fmt.Sprintf("proxy: {cache_ttl: 1m}\nproviders: {api: {preset: zerion, upstream: %q}}", upstream.URL+"/v1"))
		for path, isCached := range map[string]bool{"/swap/quotes/": false, "/v1/gas-prices/": false, "/chains/": true} {
			if first, second := c.Client.Get(c.URL(0)+"/api"+path), c.Client.Get(c.URL(0)+"/api"+path); (first.Body == second.Body) != isCached {
				t.Errorf("%s: %s and %s", path, first.Body, second.Body)
			}
		}
	})
}

func TestStreamedBatchWaitsForQuota(t *testing.T) {
	for maxWait, want := range map[time.Duration]int{12 * time.Second: 200, 6 * time.Second: 429} {
		standaloneAndOnThree(t, maxWait.String(), func(t *testing.T, launch func(string) *e2e.Cluster) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				fmt.Fprint(w, "[]")
			}))
			c := launch(fmt.Sprintf(`
plans: {p: {windows: {short: {limit: 1000, per: 10s, shape: bucket}}}}
providers: {rpc: {upstream: %q, protocol: jsonrpc, jsonrpc: {max_batch: 1000}, plan: p, max_wait: %s}}`, upstream.URL, maxWait))
			time.Sleep(15 * time.Second) // virtual
			batch := "[" + numberedCalls(900, "eth_getTransactionReceipt", `"0x%064x"`) + "]"
			first, _ := postCalls(t, c, 0, batch)
			began := time.Now()
			second, body := postCalls(t, c, 0, batch)
			if waited := time.Since(began); first != 200 || second != want || waited > maxWait+time.Second/10 {
				t.Errorf("%d and %d after %s: %s", first, second, waited, body)
			}
		})
	}
}
