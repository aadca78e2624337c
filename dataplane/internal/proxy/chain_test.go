package proxy

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// chainBench is an rpcBench in front of a block chain. The test runs the polls that are due.
type chainBench struct {
	rpcBench
	mu      sync.Mutex
	head    uint64
	branch  map[uint64]int // how often each block was replaced
	lacks   bool           // eth_call fails for a block's hash
	noTag   bool           // there is no "finalized"
	claimed string         // if set, the result of eth_blockNumber
	polls   int
	// special has responses that replace the usual ones, by method and parameters as they are sent.
	special map[string]string
	mined   string // the transactions in every block
}

func newChainBench(t *testing.T, kind string, changes ...func(*config.Document)) *chainBench {
	b := &chainBench{head: 5000, branch: map[uint64]int{}, special: map[string]string{}}
	b.rpcBench = newRPCBench(t, func(doc *config.Document) {
		doc.Providers["api"].JSONRPC.Chain = kind
		for _, change := range changes {
			change(doc)
		}
	})
	b.script.Store(new(func(request string) string { return reply("200 OK", b.serve([]byte(bodyOf(request))), jsonType) }))
	return b
}

func (b *chainBench) serve(body []byte) string {
	var calls []json.RawMessage
	if json.Unmarshal(body, &calls) == nil {
		var responses []string
		for _, c := range calls {
			responses = append(responses, b.serve(c))
		}
		return batch(responses...)
	}
	var c struct {
		ID     json.RawMessage
		Method string
		Params []any
	}
	_ = json.Unmarshal(body, &c)
	b.mu.Lock()
	defer b.mu.Unlock()
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, c.ID, b.respond(c.Method, c.Params))
}

func (b *chainBench) hash(n uint64) string { return fmt.Sprintf(`"0x%x%063x"`, b.branch[n], n) }

func (b *chainBench) respond(method string, params []any) string {
	text, _ := json.Marshal(params)
	for call, response := range b.special {
		if strings.HasPrefix(method+" "+string(text), call) {
			return response
		}
	}
	if method == "eth_blockNumber" {
		if b.claimed != "" {
			return `"result":"` + b.claimed + `"`
		}
		return fmt.Sprintf(`"result":"%#x"`, b.head)
	}
	block := params[len(params)-1]
	object, _ := block.(map[string]any)
	hash, byHash := object["blockHash"].(string)
	switch {
	case byHash:
		block = "0x" + strings.TrimLeft(hash[3:], "0")
	case object != nil:
		block = object["toBlock"]
	case method == "eth_getBlockByNumber":
		block = params[0]
	}
	n, err := strconv.ParseUint(block.(string), 0, 64)
	switch {
	case block == "finalized" && b.noTag, byHash && (b.lacks || `"`+hash+`"` != b.hash(n)), err == nil && n > b.head && method == "eth_call":
		return `"error":{"code":-32000,"message":"header not found"}`
	case block == "finalized":
		n = b.head - 64
	case block == "latest":
		n = b.head
	}
	switch method {
	case "eth_getLogs":
		return `"result":[]`
	case "eth_getBlockByNumber":
		return fmt.Sprintf(`"result":{"number":"%#x","hash":%s,"parentHash":%s,"transactions":[%s]}`, n, b.hash(n), b.hash(n-1), b.mined)
	case "eth_getTransactionReceipt", "eth_sendRawTransactionSync":
		if n > b.head {
			return `"result":null`
		}
		return fmt.Sprintf(`"result":{"blockNumber":"%#x","blockHash":%s}`, n, b.hash(n))
	}
	return `"result":` + b.hash(n)
}

func (b *chainBench) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// pass lets time pass in steps of 100 ms, with the polls that are due and each.
func (b *chainBench) pass(d time.Duration, each func()) {
	for ; d > 0; d -= 100 * time.Millisecond {
		b.skip(100 * time.Millisecond)
		due, _ := b.state.Chains().Due(b.proxy.Clock())
		for _, c := range due {
			b.polls++
			c.Poll(b.proxy.Clock, b.proxy.Poll)
		}
		if each != nil {
			each()
		}
	}
}

// read returns the response to a call, and whether the provider was asked.
func (b *chainBench) read(what string) (body string, asked bool) {
	before := b.asked.Load()
	_, body = b.do(post(call("7", what)))
	return body, b.asked.Load() != before
}

// expect fails unless the response is the provider's present one, and is cached or not.
func (b *chainBench) expect(what string, cached bool) {
	b.t.Helper()
	method, text, _ := strings.Cut(what, " ")
	var params []any
	_ = json.Unmarshal([]byte(text), &params)
	want := `{"jsonrpc":"2.0","id":7,` + b.respond(method, params) + `}`
	if got, asked := b.read(what); got != want || asked == cached {
		b.t.Fatalf("%s: got %s, cached %v; want %s, cached %v", what, got, !asked, want, cached)
	}
}

const readLatest = `eth_call [{},"latest"]`

func receiptIn(n uint64) string { return fmt.Sprintf(`eth_getTransactionReceipt ["%#x"]`, n) }
func blockAt(n uint64) string   { return fmt.Sprintf(`eth_getBlockByNumber ["%#x",true]`, n) }
func logsTo(n uint64) string {
	return fmt.Sprintf(`eth_getLogs [{"fromBlock":"0x1","toBlock":"%#x"}]`, n)
}

func TestNewerBlockEndsLatest(t *testing.T) {
	b := newChainBench(t, "")
	b.expect("eth_blockNumber", false)
	b.expect(readLatest, false)
	b.expect(receiptIn(4000), false)
	b.expect(readLatest, true)
	b.change(func() { b.head++ })
	b.expect(receiptIn(5001), false)
	b.expect(readLatest, false)
	b.expect("eth_blockNumber", false)
	b.expect(readLatest, true)

	b.skip(time.Millisecond)
	b.change(func() { b.branch[5001]++ })
	b.expect(blockAt(5001), false)
	b.expect(readLatest, false)
	b.expect(receiptIn(5001), false)
}

func TestResultsNearTheHeadAreShortLived(t *testing.T) {
	b := newChainBench(t, "")
	b.expect(blockAt(3000), false)
	b.expect("eth_blockNumber", false)
	for _, what := range []string{blockAt(4990), receiptIn(5000), blockAt(4000)} {
		b.expect(what, false)
		b.expect(what, true)
	}
	b.expect(logsTo(5001), false)
	b.expect(logsTo(5001), false)
	b.pass(3*time.Second, nil)
	b.expect(blockAt(3000), false) // the head was unknown
	b.expect(blockAt(4990), false)
	b.expect(receiptIn(5000), false)
	b.expect(blockAt(4000), true)
	if b.polls != 0 {
		t.Errorf("%d polls without chain: evm", b.polls)
	}
}

func TestLaggingUpstreamIsNotStored(t *testing.T) {
	b := newChainBench(t, "")
	b.expect(blockAt(5000), false)
	b.change(func() { b.head -= 3 })
	for range 2 {
		b.expect("eth_blockNumber", false)
		b.expect(readLatest, false)
	}
	b.change(func() { b.head += 3 })
	b.expect("eth_blockNumber", false)
	b.expect(readLatest, false)
	b.expect(readLatest, true)
}

func TestWrongHeightDoesNotPoison(t *testing.T) {
	for claimed, heals := range map[string]time.Duration{"0xffffffffff": 0, "0xffffffffffffffffff": 3 * time.Second, "0x13b0": 6 * time.Second} {
		b := newChainBench(t, "")
		b.expect("eth_blockNumber", false)
		b.skip(3 * time.Second)
		b.change(func() { b.claimed = claimed })
		b.expect("eth_blockNumber", false)
		b.change(func() { b.claimed = "" })
		b.expect(blockAt(5000), false)
		b.skip(heals)
		b.expect("eth_blockNumber", false)
		b.expect(readLatest, false)
		b.expect(readLatest, true)
		b.change(func() { b.head++ })
		b.expect(receiptIn(5001), false)
		b.expect(readLatest, false)
		b.skip(3 * time.Second)
		b.expect(blockAt(5000), false)
	}
}

// While a wrong head stands, a receipt below it still ends "latest", and nothing counts as deep.
func TestReceiptBelowAWrongHead(t *testing.T) {
	b := newChainBench(t, "")
	b.expect("eth_blockNumber", false)
	b.skip(3 * time.Second)
	b.change(func() { b.claimed = "0x13ec" })
	b.expect("eth_blockNumber", false)
	b.expect(readLatest, false)
	b.skip(time.Millisecond)
	b.change(func() { b.head++ })
	b.expect(receiptIn(5001), false)
	b.expect(readLatest, false)
	b.skip(3 * time.Second)
	b.expect(receiptIn(5001), false)
}

// busy reads at "latest" for a while, which begins the polls.
func (b *chainBench) busy(d time.Duration) { b.pass(d, func() { b.read(readLatest) }) }

func TestLatestIsPinnedWhileConfirmed(t *testing.T) {
	b := newChainBench(t, config.ChainEVM)
	b.busy(10 * time.Second)
	b.pass(10*time.Second, func() { b.expect(readLatest, true) })
	b.expect(`eth_call [{"to":"0x1"},"latest"]`, false)
	if want := call("7", `eth_call [{"to":"0x1"},{"blockHash":`+b.hash(5000)+`,"requireCanonical":true}]`); b.sent() != want {
		t.Errorf("sent %s, want %s", b.sent(), want)
	}

	b.change(func() { b.branch[5000]++ })
	b.busy(2 * time.Second)
	b.expect(readLatest, true)

	b.change(func() { b.lacks = true })
	b.expect(`eth_call [{"to":"0x2"},"latest"]`, false)
	if want := call("7", `eth_call [{"to":"0x2"},"latest"]`); b.sent() != want {
		t.Errorf("sent %s, want %s", b.sent(), want)
	}

	b.change(func() { b.lacks = false })
	b.busy(10 * time.Second)
	b.pass(5*time.Second, nil)
	asked := b.asked.Load()
	b.pass(5*time.Minute, nil)
	if b.asked.Load() != asked {
		t.Errorf("%d requests while idle", b.asked.Load()-asked)
	}
}

// With the caller's ids or the node's, pinned or sent again, a batch gets the provider's response.
func TestPinnedBatches(t *testing.T) {
	for _, lacks := range []bool{false, true} {
		for _, calls := range [][]string{
			{call("1", `eth_call [{"to":"0x1"},"latest"]`), call("2", blockAt(4000))},
			{call("1", `eth_call [{"to":"0x1"},"latest"]`), call("1", blockAt(4000))},
			{call(`"a"`, readLatest), call(`"b"`, `eth_call [{"to":"0x1"},"latest"]`)},
		} {
			b := newChainBench(t, config.ChainEVM)
			b.busy(8 * time.Second)
			b.change(func() { b.lacks = lacks })
			_, got := b.do(post(batch(calls...)))
			if want := b.serve([]byte(batch(calls...))); got != want || strings.Contains(b.sent(), "latest") != lacks {
				t.Errorf("got %s, want %s; sent %s", got, want, b.sent())
			}
		}
	}
}

func TestPollsAreCharged(t *testing.T) {
	b := newChainBench(t, config.ChainEVM, withPlan(t, `{windows: {throughput: {limit: 1M, per: 10s}}, costs: [{path: "*", cost: 20}]}`))
	var ofCallers int64
	b.pass(10*time.Second, func() {
		if _, asked := b.read(readLatest); asked {
			ofCallers++
		}
	})
	b.proxyIdle()
	var charged int64
	for _, u := range b.state.Usage() {
		charged += u.Charged
	}
	if want := b.asked.Load() * 20 * int64(config.Unit); b.polls == 0 || charged != want {
		t.Errorf("%d polls; usage shows %d, want %d", b.polls, charged, want)
	}
	polls := b.asked.Load() - ofCallers
	want := wire.Amounts{Requests: polls, Charged: polls * 20 * int64(config.Unit)}
	if _, callers := b.state.ReportUsage(true); len(callers) != 1 || callers[0].Caller != "(proxy)" || callers[0].Amounts != want {
		t.Errorf("the callers are %+v, want (proxy) with %+v", callers, want)
	}
}

// readHeld begins a call, and returns once the provider has made its response. That is sent only by finish.
func (b *chainBench) readHeld(what string) (finish func()) {
	held, release, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	works := *b.script.Load()
	b.script.Store(new(func(request string) string {
		response := works(request)
		b.script.Store(&works)
		close(held)
		<-release
		return response
	}))
	go func() {
		defer close(done)
		b.read(what)
	}()
	<-held
	return func() {
		close(release)
		<-done
	}
}

// A read after a receipt does not wait for an equal one that was sent before the block.
func TestReadInFlightIsOvertaken(t *testing.T) {
	b := newChainBench(t, "")
	b.expect("eth_blockNumber", false)
	finish := b.readHeld(readLatest)
	b.change(func() { b.head++ })
	b.expect(receiptIn(5001), false)
	b.expect(readLatest, false)
	finish()
	b.expect(readLatest, true)
}

func TestUnconfirmedPinExpires(t *testing.T) {
	b := newChainBench(t, config.ChainEVM)
	b.busy(15 * time.Second)
	b.change(func() { b.branch[5000]++ })
	b.skip(2 * time.Second)
	b.expect(readLatest, false)
}

func TestRecentResultsFollowTheChain(t *testing.T) {
	b := newChainBench(t, config.ChainEVM)
	b.busy(10 * time.Second)
	for _, what := range []string{blockAt(4999), receiptIn(5000), logsTo(5000), logsTo(4000)} {
		b.expect(what, false)
	}
	b.busy(5 * time.Second)
	b.expect(receiptIn(5000), true)
	b.expect(logsTo(5000), false) // a backend without that block would say the same
	b.change(func() { b.branch[5000]++; b.head++ })
	b.busy(2 * time.Second)
	b.expect(receiptIn(5000), false)
	b.skip(48 * time.Hour)
	b.expect(logsTo(4000), false) // an empty list needs a second response
	b.skip(48 * time.Hour)
	b.expect(logsTo(4000), true)
	b.expect(blockAt(4999), false) // not final, and no longer confirmed
}

func TestFastBlocksWithoutFinalizedTag(t *testing.T) {
	b := newChainBench(t, config.ChainEVM)
	b.noTag = true
	b.expect(blockAt(100), false)
	began := b.proxy.Clock()
	grow := func() {
		b.change(func() { b.head = 5000 + uint64((b.proxy.Clock()-began)/int64(250*time.Millisecond)) })
		b.read(blockAt(4990))
		b.read(blockAt(4991))
	}
	b.pass(15*time.Second, grow)
	polls := b.polls
	b.pass(30*time.Second, grow)
	if b.polls > polls+2 {
		t.Errorf("%d polls, although they cannot lead back to those blocks", b.polls-polls)
	}
	b.expect(readLatest, false) // a pinned one would be older
	b.skip(time.Hour)
	b.expect(blockAt(100), true)
	b.expect(blockAt(4990), false)
}

func TestErrorForAWholeBatch(t *testing.T) {
	refusal := func(id string) string {
		return `[{"jsonrpc":"2.0","id":` + id + `,"error":{"code":-32600,"message":"batch too large"}}]`
	}
	for _, named := range []bool{false, true} {
		b := newRPCBench(t, nil)
		b.script.Store(new(func(request string) string {
			var calls []struct{ ID json.RawMessage }
			switch {
			case json.Unmarshal([]byte(bodyOf(request)), &calls) != nil:
				return reply("200 OK", echoRPC(bodyOf(request)), jsonType)
			case named:
				return reply("200 OK", refusal(string(calls[0].ID)), jsonType)
			}
			return reply("200 OK", refusal("null"), jsonType)
		}))
		want := refusal("null")
		if named {
			want = refusal(`"a"`)
		}
		request := post(batch(call(`"a"`, "eth_chainId"), call(`"b"`, "eth_gasPrice"), call(`"c"`, "net_version")))
		b.want(request, 200, want, miss, 1)
		b.want(post(call("1", "eth_chainId")), 200, "*", miss, 2)
		b.want(request, 200, want, "api-proxy; fwd=partial", 3)
	}
}
