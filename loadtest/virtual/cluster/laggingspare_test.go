package cluster

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

const monthSpent = `"error":{"code":429,"message":"Monthly capacity limit exceeded."}`

// Whatever the upstreams lack or refuse, a request ends, and each of its calls is sent at most once to
// each account in each of its tries.
func TestAttemptsAreBounded(t *testing.T) {
	failures := []string{"", "", serverError, monthSpent, rangeError,
		`"error":{"code":429,"message":"slow down"}`, `"error":{"code":-32601,"message":"no such method"}`}
	calls := map[string]string{
		getBalance: `"0xa","latest"`, getLogs: `{"fromBlock":"0x1","toBlock":"0x3e8"}`, "eth_getCode": `"0xa","0x3e8"`, transact: `"0x1"`,
	}
	for seed := range uint64(60) {
		standalone(t, fmt.Sprint(seed), func(t *testing.T, launch func(string) *e2e.Cluster) {
			draw := rand.New(rand.NewPCG(seed, 0))
			upstreams, retries := make([]*rpcNode, 2+draw.IntN(3)), draw.IntN(3)
			methods := []string{getBalance, getLogs, "eth_getCode", transact}
			var accounts, batch []string
			for i := range upstreams {
				u, height := newRPCNode("any"), int64(1000-min(i, 1)*draw.IntN(3))
				u.height, u.errors = func() int64 { return height }, map[string]string{}
				u.errorStatus, u.failsBatch = []int{200, 400, 401, 429, 500, 503}[draw.IntN(6)], draw.IntN(2) == 0
				for _, method := range methods {
					u.errors[method] = failures[draw.IntN(len(failures))]
				}
				upstreams[i] = u
				accounts = append(accounts, fmt.Sprintf("a%d: {upstream: %q, keys: [{value_env: ALCHEMY_API_KEY}]}", i, e2e.NewServer(t, u).URL))
			}
			for i, method := range methods[:1+draw.IntN(len(methods))] {
				batch = append(batch, rpcCall(i, method, calls[method]))
			}
			c := launch(fmt.Sprintf(`providers: {rpc: {preset: alchemy-free, upstream: "http://127.0.0.1:1", retry: {times: %d}, accounts: {%s}}}`,
				retries, strings.Join(accounts, ", ")))
			postCalls(t, c, 0, rpcCall(1, "eth_blockNumber", ""))
			postCalls(t, c, 0, "["+strings.Join(batch, ",")+"]")

			const freeRepeats = 4 // of calls that were throttled in a batch
			for _, method := range methods {
				sent := 0
				for _, u := range upstreams {
					sent += u.count(method)
				}
				if most := len(upstreams) + max(retries, freeRepeats); sent > most {
					t.Errorf("%s was sent %d times, want at most %d", method, sent, most)
				}
			}
		})
	}
}
