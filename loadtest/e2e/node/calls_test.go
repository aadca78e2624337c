package node

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

// rpcCall is a JSON-RPC call; params are the inside of its array.
func rpcCall(id any, method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%v,"method":"%s","params":[%s]}`, id, method, params)
}

func (b *bench) post(body string) e2e.Answer {
	b.T.Helper()
	return b.Send("POST", b.URL(0)+"/alchemy", body)
}

// The operator's walk with the preset: a miss, a hit, a batch of which a part is
// there, and copies while the provider fails and while its breaker is open.
func TestOperatorsCallWalk(t *testing.T) {
	b := start(t, 1, plainBreakers+"circuit_breaker: {failure_threshold: 2, timeout: 10m}\nproxy: {cache_ttl: 10m}\n")
	chain := func(id any) string { return rpcCall(id, "eth_chainId", "") }
	price := func(id any) string { return rpcCall(id, "eth_gasPrice", "") }
	balance := func(id any) string { return rpcCall(id, "eth_getBalance", `"0xa","0x10"`) }
	both := `[{"jsonrpc":"2.0","id":"a","result":"0x1"},{"jsonrpc":"2.0","id":"a","result":"0x1bc16d674ec80000"}]`
	failed := `{"jsonrpc":"2.0","id":8,"error":{"code":-32601,"message":"The method x does not exist/is not available"}}`
	want := func(body string, status int, answer, cacheStatus string, arrived int64) {
		t.Helper()
		a := b.post(body)
		if got := b.Provider.Stats(fakeprovider.Alchemy).Arrivals; a.Status != status || answer != "" && strings.TrimSpace(a.Body) != answer || !strings.Contains(a.Header.Get("Cache-Status"), cacheStatus) || got != arrived {
			t.Errorf("%s: %d %s %q, %d arrived; want %d %s %q, %d", body, a.Status, a.Body, a.Header.Get("Cache-Status"), got, status, answer, cacheStatus, arrived)
		}
	}
	want(chain(1), 200, `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, "fwd=miss; stored", 1)
	want(chain(`"x"`), 200, `{"jsonrpc":"2.0","id":"x","result":"0x1"}`, "hit; ttl=", 1)
	want("["+chain(`"a"`)+","+balance(`"a"`)+"]", 200, both, "fwd=partial; stored", 2)
	want("["+chain(`"a"`)+","+balance(`"a"`)+"]", 200, both, "hit; ttl=", 2)
	want(rpcCall(8, "x", ""), 200, failed, "fwd=method", 3)
	b.Fault(fakeprovider.Fault{Provider: "alchemy", ErrorRate: 1, Status: 503})
	want("["+chain(1)+","+price(2)+"]", 503, "", "fwd=partial", 5) // with the preset's one retry
	want(price(1), 503, "", "fwd=miss", 6)                         // opens the breaker
	want("["+chain(`"a"`)+","+balance(`"a"`)+"]", 200, both, "detail=circuit_breaker", 6)
	want(price(1), 503, "", "", 6)
	series := b.series()
	for name, want := range map[string]float64{
		`api_proxy_cache_entries{provider="alchemy"}`:                                     2,
		`api_proxy_cache_hits_total{provider="alchemy",cache_type="fresh"}`:               2,
		`api_proxy_cache_hits_total{provider="alchemy",cache_type="degraded"}`:            1,
		`api_proxy_degraded_responses_total{provider="alchemy",reason="circuit_breaker"}`: 1,
		`api_proxy_requests_by_status{provider="alchemy",method="POST",status="200"}`:     6,
	} {
		if series[name] != want {
			t.Errorf("%s = %v, want %v", name, series[name], want)
		}
	}
}
