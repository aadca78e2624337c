package cluster

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

const monthSpent = `"error":{"code":429,"message":"Monthly capacity limit exceeded."}`

func (n *rpcNode) failAll(failure string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.errors = map[string]string{getBalance: failure, getLogs: failure, "eth_blockNumber": failure, "eth_getBlockByNumber": failure}
}

func degradedHeader(t *testing.T, c *e2e.Cluster, body string) string {
	response, err := c.Client.Try(http.MethodPost, c.URL(0)+"/rpc", body, "Content-Type", "application/json")
	if err != nil || response.Status != http.StatusOK {
		t.Errorf("%s: got %d %s, %v", body, response.Status, response.Body, err)
	}
	return strings.Join(response.Header.Values("X-Degraded"), ",")
}

func TestOlderStateOfASpareIsMarked(t *testing.T) {
	standalone(t, "the first account is spent", func(t *testing.T, launch func(string) *e2e.Cluster) {
		first, spare := newRPCNode("first"), newRPCNode("spare")
		var height atomic.Int64
		height.Store(998)
		spare.height = func() int64 {
			time.Sleep(time.Millisecond) // virtual: equal calls merge meanwhile
			return height.Load()
		}
		c := launch(spareConfig(t, first, spare, 1000))
		want := func(body, mark string) {
			t.Helper()
			if got := degradedHeader(t, c, body); got != mark {
				t.Errorf("%s: X-Degraded is %q, want %q", body, got, mark)
			}
		}
		isListed := func() bool {
			return slices.ContainsFunc(c.Nodes[0].Status().Problems, func(p status.Problem) bool { return p.Kind == "spare_behind" })
		}
		head, latest := rpcCall(1, "eth_blockNumber", ""), rpcCall(2, getBalance, `"0xa","latest"`)
		want(head, "")
		first.failAll(monthSpent)
		for range 3 { // The spare's head replaces the node's after 5 s, and is still the older one.
			time.Sleep(4 * time.Second) // virtual
			want(head, "spare")
			want(latest, "spare")
			want(batchOf(1, getBalance), "") // Block 1 is the same everywhere.
		}
		if !isListed() {
			t.Error("the status does not say that the spare is behind")
		}

		height.Store(1000)
		want("["+head+","+latest+"]", "")
		time.Sleep(time.Minute + 2*time.Second) // virtual
		if isListed() {
			t.Error("the spare has caught up, and is still listed")
		}
	})
}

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
