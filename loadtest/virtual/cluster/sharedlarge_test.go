package cluster

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

const sharedCalls = `
rate_limit: {}
proxy: {cache_ttl: 10m, shared_cache_wait: 1s}
providers:
  rpc: {upstream: %q, protocol: jsonrpc, auth: {type: header, header: X-Key, value_env: RPC_KEY}}
`

// sharedCallsKey is too short to be masked in a result.
const sharedCallsKey = "a-short-key"

// startCalls runs two nodes in front of a JSON-RPC provider.
func startCalls(t *testing.T, respond func(request string) string) *bench {
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, respond(string(request)))
	}))
	b := start(t, 2, fmt.Sprintf(sharedCalls, provider.URL), func(o *cluster.Options) {
		o.RealProviders = true
		o.Lookup = func(name string) (string, bool) { return sharedCallsKey, name == "RPC_KEY" }
	})
	for node := range 2 {
		b.Eventually("the shared cache is up", func() bool { return b.Metric(b.URL(node), "api_proxy_shared_cache_up") == 1 })
	}
	return b
}

func blockCall(id, block int) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_getBlockByHash","params":["0x%064x",true]}`, id, block)
}

const writtenToShared = `api_proxy_shared_cache_answers_total{result="written"}`

// Large results are compressed before they are shared, which must not hide a key in them.
func TestLargeResultsAreSharedUnlessTheyHaveAKey(t *testing.T) {
	e2e.Virtual(t, testLargeResultsAreSharedUnlessTheyHaveAKey)
}

func testLargeResultsAreSharedUnlessTheyHaveAKey(t *testing.T) {
	var requests atomic.Int64
	result := func(id int, text string) string {
		return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"%s%s"}`, id, strings.Repeat("0123456789", 10_000), text)
	}
	b := startCalls(t, func(request string) string {
		requests.Add(1)
		if request == blockCall(1, 1) {
			return result(1, sharedCallsKey)
		}
		return result(1, "public")
	})
	b.Send("POST", b.URL(0)+"/rpc", blockCall(1, 1))
	b.Send("POST", b.URL(0)+"/rpc", blockCall(1, 2))
	b.Eventually("a result is written", func() bool { return b.Metric(b.URL(0), writtenToShared) > 0 })

	a := b.Send("POST", b.URL(1)+"/rpc", blockCall(7, 2))
	if a.Body != result(7, "public") || requests.Load() != 2 {
		t.Errorf("after %d upstream requests: %.80s", requests.Load(), a.Body)
	}
	b.Send("POST", b.URL(1)+"/rpc", blockCall(1, 1))
	if requests.Load() != 3 {
		t.Error("the result with the key was shared")
	}
}

func TestUniqueBatchesSkipTheSharedCache(t *testing.T) {
	e2e.Virtual(t, testUniqueBatchesSkipTheSharedCache)
}

func testUniqueBatchesSkipTheSharedCache(t *testing.T) {
	const batches, calls = 200, 20
	batch := func(one func(id int) string) string {
		all := make([]string, calls)
		for id := range all {
			all[id] = one(id)
		}
		return "[" + strings.Join(all, ",") + "]"
	}
	b := startCalls(t, func(string) string {
		return batch(func(id int) string { return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"0x1"}`, id) })
	})
	e2e.Together(8, func(worker int) {
		for i := worker; i < batches; i += 8 {
			b.Send("POST", b.URL(0)+"/rpc", batch(func(id int) string { return blockCall(id, i*calls+id) }))
		}
	})
	lookups := b.Metric(b.URL(0), `api_proxy_shared_cache_requests_total{result="miss"}`)
	if lookups == 0 || lookups > batches/2 {
		t.Errorf("%v lookups for %d unique batches", lookups, batches)
	}
}
