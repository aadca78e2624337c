package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// numberedCalls makes calls with the ids from 10 on. params has a verb for the id.
func numberedCalls(n int, method, params string) string {
	var calls []string
	for id := 10; id < 10+n; id++ {
		calls = append(calls, rpcCall(id, method, fmt.Sprintf(params, id)))
	}
	return strings.Join(calls, ",")
}

func TestLargeBatchGoesToSpareOfSpentAccount(t *testing.T) {
	const receipt = "eth_getTransactionReceipt"
	standaloneAndOnThree(t, "180 receipts", func(t *testing.T, launch func(string) *e2e.Cluster) {
		first, spare := newRPCNode("first"), newRPCNode("spare")
		first.errors = map[string]string{receipt: `"error":{"code":429,"message":"Monthly capacity limit exceeded"}`}
		spare.madeAt = func(int64) time.Time { return time.Now() }
		c := launch(strings.Replace(spareConfig(t, first, spare, 1), "plan: spare,", "plan: alchemy-free,", 1))
		time.Sleep(15 * time.Second) // virtual
		for _, n := range []int{2, 180} {
			status, body := postCalls(t, c, 0, "["+numberedCalls(n, receipt, `"%#x"`)+"]")
			if served := strings.Count(body, `"result":"spare"`); status != 200 || served != n {
				t.Errorf("%d of %d calls are served, with status %d: %.200s", served, n, status, body)
			}
		}
	})
}

func TestEarlyCallsOfLargeBatchAreServed(t *testing.T) {
	const write = "eth_sendRawTransaction"
	standaloneAndOnThree(t, "a write and the head before logs", func(t *testing.T, launch func(string) *e2e.Cluster) {
		node := newRPCNode("first")
		c := launch(spareConfig(t, node, nil, 0))
		time.Sleep(15 * time.Second) // virtual
		logs := numberedCalls(98, "eth_getLogs", `{"fromBlock":"0x1","toBlock":"%#x"}`)
		_, body := postCalls(t, c, 0, "["+rpcCall(1, write, `"0x1"`)+","+rpcCall(2, "eth_blockNumber", "")+","+logs+"]")
		const want = `[{"jsonrpc":"2.0","id":1,"result":"first"},{"jsonrpc":"2.0","id":2,"result":"0x3e8"}`
		if served := strings.Count(body, `"result"`); !strings.HasPrefix(body, want) || served < 65 || node.count(write) != 1 {
			t.Errorf("%d calls are served, and the write was sent %d times: %.300s", served, node.count(write), body)
		}
	})
}
