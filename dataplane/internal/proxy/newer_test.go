package proxy

import (
	"strings"
	"testing"
	"time"
)

// Whatever names a block ends the results at the head before it, also where the cache takes no part.
func TestEveryResultWithABlockMovesTheHead(t *testing.T) {
	place := `"blockNumber":"0x1389","blockHash":"0x1389"`
	for method, result := range map[string]string{
		"eth_sendRawTransactionSync":     `{` + place + `}`,
		"eth_getFilterChanges":           `[{` + place + `}]`,
		"eth_getFilterLogs":              `[{` + place + `}]`,
		"eth_getUserOperationReceipt":    `{"logs":[],"receipt":{` + place + `}}`,
		"alchemy_getTransactionReceipts": `{"receipts":[{` + place + `}]}`,
		"eth_getHeaderByNumber":          `{"number":"0x1389","hash":"0x1389"}`,
		"eth_getFilterChanges ":          `["0x1389"]`,
	} {
		b := followed(t)
		b.expect(readLatest, true)
		b.change(func() { b.head++ })
		b.say(method, `"result":`+result)
		b.skip(time.Millisecond)
		b.expect(strings.TrimSpace(method)+` ["0x1"]`, false)
		b.expect(readLatest, false)
	}
}

func TestBatchIsNotOlderThanABlockThatItNames(t *testing.T) {
	for name, tc := range map[string]struct {
		calls    []string
		requests int64
	}{
		"a stored result": {[]string{call("1", receiptIn(5001)), call("2", readLatest)}, 1},
		"a pinned call":   {[]string{call("1", receiptIn(5001)), call("2", `eth_call [{"to":"0x1"},"latest"]`)}, 1},
		"a transaction":   {[]string{call("1", `eth_sendRawTransactionSync ["0x1389"]`), call("2", readLatest)}, 1},
	} {
		b := followed(t)
		b.change(func() { b.head++ })
		before := b.asked.Load()
		_, got := b.do(post(batch(tc.calls...)))
		if want := b.serve([]byte(batch(tc.calls...))); got != want || b.asked.Load()-before != tc.requests {
			t.Errorf("%s: %d requests; got %s, want %s", name, b.asked.Load()-before, got, want)
		}
	}
}

func TestBatchWithATransactionIsSentOnce(t *testing.T) {
	b := followed(t)
	b.change(func() { b.lacks = true })
	b.say("eth_sendRawTransaction ", `"result":"0x1"`)
	before := b.asked.Load()
	b.do(post(batch(call("1", `eth_sendRawTransaction ["0x1"]`), call("2", `eth_call [{"to":"0x1"},"latest"]`))))
	if sent := b.asked.Load() - before; sent != 1 {
		t.Errorf("sent %d times", sent)
	}
}

func TestCallDoesNotWaitForOneSentBeforeItsBlock(t *testing.T) {
	for _, what := range []string{receiptIn(5001), logsTo(5001), stateAt(5001)} {
		b := newChainBench(t, "")
		b.expect("eth_blockNumber", false)
		finish := b.readHeld(what)
		b.change(func() { b.head++ })
		b.expect(blockAt(5001), false)
		b.expect(what, false)
		finish()
	}
}

func TestLateBackendOnAnotherBranchDoesNotLowerTheHead(t *testing.T) {
	b := newChainBench(t, "")
	b.expect(blockAt(4999), false)
	b.expect(blockAt(5000), false)
	b.change(func() { b.head--; b.branch[4999]++ })
	for range 2 {
		b.expect(`eth_getBlockByNumber ["latest",false]`, false)
	}
}
