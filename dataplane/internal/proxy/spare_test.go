package proxy

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/explain"
)

// backend is what one of two upstreams responds with.
type backend struct {
	down    bool
	results map[string]string // by method
}

func (b *backend) head() uint64 { return jsonrpc.Quantity([]byte(b.results["eth_blockNumber"])) }

// spareBench has a main account and a spare with an upstream of its own.
type spareBench struct {
	*queueBench
	backends    sync.Mutex
	main, spare backend
}

func newSpareBench(t *testing.T, more string) *spareBench {
	b := &spareBench{queueBench: newQueueBench(t, `providers: {api: {UP, protocol: jsonrpc, plan: p, retry: {times: 0}, `+more+`,
  accounts: {main: {}, spare: {upstream: "http://127.0.0.1:2"}}}}
plans: {p: {windows: {day: {limit: 1M, per: day}}}}`)}
	b.main.results = map[string]string{"eth_chainId": `"0x1"`, "eth_blockNumber": `"0x3e8"`, "eth_getLogs": `["main"]`, "eth_getBalance": `"main"`}
	b.spare.results = map[string]string{"eth_chainId": `"0x1"`, "eth_blockNumber": `"0x3e8"`, "eth_getLogs": `[]`, "eth_getBalance": `"spare"`}
	b.script(func(request string, _ int) string {
		b.backends.Lock()
		at := b.main
		if strings.Contains(request, "127.0.0.1:2") {
			at = b.spare
		}
		response := errorReply
		if !at.down && isReport(request) {
			response = rpcReply(`"result":` + newestBlock(at.head(), max(b.main.head(), b.spare.head())))
		}
		for method, result := range at.results {
			if !at.down && strings.Contains(request, `"`+method+`"`) {
				response = rpcReply(`"result":` + result)
			}
		}
		b.backends.Unlock()
		return response
	})
	return b
}

func (b *spareBench) change(f func()) {
	synctest.Wait()
	b.backends.Lock()
	defer b.backends.Unlock()
	f()
}

func balanceOf(address string) string {
	return call("1", `eth_getBalance ["`+address+`","latest"]`)
}

func TestUpstreamOfAnotherChainIsNotUsed(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newSpareBench(t, "jsonrpc: {chain: evm}")
		var told []chain.WrongChain
		b.proxy.WrongChain = func(w chain.WrongChain) {
			b.backends.Lock()
			defer b.backends.Unlock()
			told = append(told, w)
		}
		b.change(func() { b.spare.results["eth_chainId"] = `"0xaa36a7"` })
		b.post(balanceOf("0x1")).want(t, 200, 0, "main")
		b.post(balanceOf("0x2")).want(t, 200, 0, "main")
		b.change(func() { b.main.down = true })
		b.post(balanceOf("0x3")).want(t, 503, 0)
		b.post(call("1", `eth_sendRawTransaction ["0x1"]`)).want(t, 503, 0)
		r, err := b.proxy.Preview(&explain.Question{Method: "POST", Target: "/api/", Body: balanceOf("0x4")})
		if err != nil || len(r.Chain.WrongChain) != 1 || r.Chain.PollRequests != 2 || r.Chain.PollUnits != 2 {
			t.Errorf("explain: %+v, %v", r.Chain, err)
		}
		b.change(func() {
			if len(told) != 1 || told[0] != (chain.WrongChain{Upstream: "api/spare", ID: 0xaa36a7, Want: 1}) {
				t.Errorf("the operator was told %v", told)
			}
			b.spare.results["eth_chainId"] = `"0x1"`
		})
		time.Sleep(time.Minute) // virtual
		b.post(balanceOf("0x5"))
		b.post(balanceOf("0x6")).want(t, 200, 0, "spare")
	})
}

func TestFirstFailoverWaitsForTheChainID(t *testing.T) {
	for id, status := range map[string]int{`"0x1"`: 200, `"0x5"`: 503} {
		inBubble(t, id, func(t *testing.T) {
			b := newSpareBench(t, "jsonrpc: {chain: evm}")
			b.change(func() {
				b.spare.results["eth_chainId"] = id
				delete(b.main.results, "eth_getBalance")
			})
			b.post(balanceOf("0x1")).want(t, status, 0)
		})
	}
}

func TestSpareNeverMakesAResultFinal(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newSpareBench(t, "jsonrpc: {chain: evm}")
		old := call("1", `eth_getBalance ["0x1","0x5"]`)
		b.change(func() { b.main.results["eth_getBlockByNumber"] = `{"number":"0x3e8","hash":"0x1","parentHash":"0x2"}` })
		b.post(call("1", `eth_getBlockByNumber ["0x3e8",false]`)).want(t, 200, 0)
		due, _ := b.state.Chains().Due(b.proxy.Clock())
		due[0].Poll(b.proxy.Clock, b.proxy.Poll)
		b.change(func() { delete(b.main.results, "eth_getBalance") })
		for range 3 {
			b.post(old).want(t, 200, 0, "spare", "fwd=")
			b.post(old).want(t, 200, 0, "spare", "hit")
			time.Sleep(time.Hour) // virtual
		}
		b.change(func() { b.main.results["eth_getBalance"] = `"main"` })
		b.post(old).want(t, 200, 0, "main", "fwd=")
		time.Sleep(time.Hour) // virtual
		b.post(old).want(t, 200, 0, "main", "hit")
	})
}
