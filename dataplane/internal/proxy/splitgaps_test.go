package proxy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	someLogs     = `eth_getLogs [{"fromBlock":"0x1","toBlock":"%#x"}]`
	bareThrottle = `{"code":-32005,"message":"Too Many Requests","data":{"see":"dashboard"}}`
	nullThrottle = `{"jsonrpc":"2.0","id":null,"error":` + bareThrottle + `}`
	// throttledPlan takes settings of the provider, and the path of the error code.
	throttledPlan = `providers: {api: {UP, %s protocol: jsonrpc, max_wait: 5s, auth: {type: none}, plan: p}}
plans: {p: {windows: {second: {limit: 500, per: 1s}}, signals: [{json: {at: %s, is: -32005}, means: slow_down, else: 1s}]}}`
)

// newOddBench has a provider that stores eth_chainId first, and then lets edit change one response.
func newOddBench(t *testing.T, document string, edit func(responses []string) string) *queueBench {
	q := newQueueBench(t, document)
	q.script(func(request string, n int) string {
		body := echoRPC(bodyOf(request))
		if n == 2 {
			var elements []json.RawMessage
			_ = json.Unmarshal([]byte(body), &elements)
			var responses []string
			for _, e := range elements {
				responses = append(responses, string(e))
			}
			body = edit(responses)
		}
		return reply("200 OK", body, jsonType)
	})
	time.Sleep(time.Second) // virtual
	q.postCalls(call("1", "eth_chainId")).want(t, 200, 0)
	return q
}

func (q *queueBench) timesSent(text string) (n int) {
	for _, request := range q.sent() {
		n += strings.Count(request.text, text)
	}
	return n
}

// The batch ends with a write and two reads.
func TestThrottleWithoutAnID(t *testing.T) {
	const throttled = -32005
	for _, row := range []struct {
		name, settings string
		edit           func(r []string, throttle string) string
		want           []int
		firstReadSent  int
	}{
		{"for a read", "", func(r []string, e string) string { return batch(append(r[:len(r)-1], e)...) }, []int{0, 0, 0}, 1},
		{"without retries", "retry: {times: 0},", func(r []string, e string) string { return batch(append(r[:len(r)-1], e)...) }, []int{0, 0, throttled}, 1},
		{"for the write", "", func(r []string, e string) string { return batch(slices.Replace(r, len(r)-3, len(r)-2, e)...) }, []int{throttled, 0, 0}, 1},
		{"for each call", "", func(r []string, e string) string { return batch(slices.Repeat([]string{e}, len(r))...) }, []int{throttled, 0, 0}, 2},
		{"as the only element", "", func(_ []string, e string) string { return batch(e) }, []int{throttled, 0, 0}, 2},
		{"as the body", "", func(_ []string, e string) string { return e }, []int{throttled, 0, 0}, 2},
	} {
		for _, variant := range []struct {
			name, settings, path, throttle string
			stored                         []string
		}{
			{"bare, with a stored call", "", "code", bareThrottle, []string{"eth_chainId"}},
			{"bare", "", "error.code", bareThrottle, nil},
			{"bare, without a cache", "cache_mode: off,", "code", bareThrottle, nil},
			{"null, with a stored call", "", "error.code", nullThrottle, []string{"eth_chainId"}},
			{"null", "", "code", nullThrottle, nil},
			{"null, without a cache", "cache_mode: off,", "error.code", nullThrottle, nil},
		} {
			inBubble(t, row.name+", "+variant.name, func(t *testing.T) {
				document := fmt.Sprintf(throttledPlan, row.settings+variant.settings, variant.path)
				q := newOddBench(t, document, func(r []string) string { return row.edit(r, variant.throttle) })
				began := time.Now()
				codes, _ := q.postCalls(batchOf(variant.stored, many(1, someWrite), []string{`eth_getCode ["0xa1","0x1"]`, `eth_getCode ["0xa2","0x1"]`})).codes(t)
				if want := append(make([]int, len(variant.stored)), row.want...); !slices.Equal(codes, want) {
					t.Errorf("the codes are %v, want %v", codes, want)
				}
				if writes, reads := q.timesSent("eth_sendRaw"), q.timesSent("0xa1"); writes != 1 || reads != row.firstReadSent {
					t.Errorf("the write was sent %d times, and the first read %d times", writes, reads)
				}
				<-q.postCalls(call("1", "eth_gasPrice")).done
				if waited := time.Since(began); waited < time.Second {
					t.Errorf("the next call was served after %v", waited)
				}
			})
		}
	}
}

func TestOddElementLosesNoResult(t *testing.T) {
	const invalid = `{"id":null,"error":{"code":-32600,"message":"invalid"}}`
	for name, row := range map[string]struct {
		settings string
		last     func(r []string) string
		code     int
		paid     int // for the first read, in two batches
	}{
		"an error without an id": {"", func([]string) string { return invalid }, -32600, 1},
		"without a cache":        {"cache_mode: off,", func([]string) string { return invalid }, -32600, 2},
		"a revert without an id": {"", func([]string) string { return `{"code":3,"message":"execution reverted"}` }, 3, 1},
		"a repeated id":          {"", func(r []string) string { return r[0] }, internalError, 1},
		"an unknown id":          {"", func([]string) string { return `{"id":77,"result":1}` }, internalError, 2},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newOddBench(t, fmt.Sprintf(throttledPlan, row.settings, "code"), func(r []string) string {
				return batch(append(r[:len(r)-1], row.last(r))...)
			})
			body := batchOf([]string{"eth_chainId", `eth_getCode ["0xa1","0x1"]`, readLatest})
			for _, want := range [][]int{{0, 0, row.code}, {0, 0, 0}} {
				if codes, _ := q.postCalls(body).codes(t); !slices.Equal(codes, want) {
					t.Errorf("the codes are %v, want %v", codes, want)
				}
			}
			if paid := q.timesSent("0xa1"); paid != row.paid {
				t.Errorf("the first read was sent %d times, want %d", paid, row.paid)
			}
		})
	}
}

func TestOversizedBatchGoesToTheAccountThatCanPay(t *testing.T) {
	const spent = `{"jsonrpc":"2.0","id":null,"error":{"code":429,"message":"Monthly capacity limit exceeded"}}`
	for name, row := range map[string]struct {
		plan, refusal string
		known         bool // A small batch has met the refusal.
	}{
		"spent":                 {"alchemy-free", spent, true},
		"found spent":           {"alchemy-free", spent, false},
		"throttled":             {"alchemy-free", "slow down", true},
		"larger, spent":         {"alchemy-payg", spent, true},
		"larger, found spent":   {"alchemy-payg", spent, false},
		"larger, found limited": {"alchemy-payg", "slow down", false},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBucketBench(t, `order: [main, spare], accounts: {main: {plan: `+row.plan+`}, spare: {upstream: "http://127.0.0.1:2"}},`)
			b.script(func(request string, n int) string {
				if strings.Contains(request, "eth_chainId") {
					return reply("200 OK", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, jsonType)
				}
				if !strings.Contains(request, "127.0.0.1:2") {
					return reply("429 Too Many Requests", row.refusal, jsonType, "Retry-After: 60")
				}
				return b.serveChain(request, n)
			})
			if row.known {
				b.wantWhole(t, batchOf(many(2, `eth_getTransactionReceipt ["0xf%x"]`)), 0)
			}
			c := b.postCalls(batchOf(many(180, someReceipt)))
			if _, served := c.codes(t); served != 180 || b.throttled != 0 || strings.Contains(c.fields, "Retry-After") {
				t.Errorf("%d calls are served and %d throttled, with the fields %s", served, b.throttled, c.fields)
			}
			time.Sleep(time.Minute) // virtual; the node's own requests end
		})
	}
}

// A refusal without ids would cost the write, because it must not be sent again. While the spare serves,
// reports try the spent account.
func TestBatchWithAWriteIsNoTrialBesideASpare(t *testing.T) {
	const spent = `{"jsonrpc":"2.0","id":null,"error":{"code":429,"message":"Monthly capacity limit exceeded"}}`
	for name, row := range map[string]struct {
		body         string
		spareIsSpent bool
		trials       int
	}{
		"a batch with a write":    {batchOf(many(1, someWrite), []string{readLatest}), false, 0},
		"one that is split":       {batchOf(many(1, someWrite), many(160, someReceipt)), false, 0},
		"a batch of reads":        {batchOf(many(2, someReceipt)), false, 0},
		"a single write":          {call("1", many(1, someWrite)[0]), false, 0},
		"the spare is spent, too": {batchOf(many(1, someWrite), []string{readLatest}), true, 1},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBucketBench(t, `order: [main, spare], accounts: {main: {upstream: "http://127.0.0.1:2"}, spare: {}},`)
			b.script(func(request string, n int) string {
				body := bodyOf(request)
				switch {
				case strings.Contains(body, "eth_chainId"):
					return reply("200 OK", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, jsonType)
				case !row.spareIsSpent && !strings.Contains(request, "127.0.0.1:2") && isReport(body):
					return checkReply(body)
				case !row.spareIsSpent && !strings.Contains(request, "127.0.0.1:2"):
					return b.serve(body, n)
				case body[0] != '[':
					return reply("200 OK", spent, jsonType)
				}
				return reply("200 OK", batch(slices.Repeat([]string{spent}, strings.Count(body, `"method"`))...), jsonType)
			})
			<-b.postCalls(call("1", readLatest)).done
			time.Sleep(time.Minute) // virtual
			before := b.callsSentTo("127.0.0.1:2")
			c := b.postCalls(row.body)
			<-c.done
			if trials := b.callsSentTo("127.0.0.1:2") - before; trials != row.trials {
				t.Errorf("the spent account got %d requests, want %d", trials, row.trials)
			}
			if refused := strings.Contains(c.body, `"error"`); refused != row.spareIsSpent {
				t.Errorf("status %d: %.200s", c.status, c.body)
			}
		})
	}
}

func TestOversizedBatchAfterARefusal(t *testing.T) {
	inBubble(t, "it waits for a throttled account", func(t *testing.T) {
		b := newBucketBench(t, "retry: {times: 0},")
		b.level = 0
		<-b.postCalls(call("1", readLatest)).done
		b.level = 3000
		if _, served := b.postCalls(batchOf(many(180, someReceipt))).codes(t); served < 70 {
			t.Errorf("%d calls are served", served)
		}
	})
	inBubble(t, "it is not refused until the reset while a spare is busy", func(t *testing.T) {
		b := newBucketBench(t, `order: [main, spare], accounts: {main: {}, spare: {upstream: "http://127.0.0.1:2"}},`)
		b.script(func(request string, n int) string {
			switch {
			case strings.Contains(request, "eth_chainId"):
				return reply("200 OK", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, jsonType)
			case strings.Contains(request, "127.0.0.1:2"):
				return b.serveChain(request, n)
			}
			return reply("429 Too Many Requests", `{"error":{"code":429,"message":"Monthly capacity limit exceeded"}}`, jsonType)
		})
		b.wantWhole(t, batchOf(many(150, `eth_getTransactionReceipt ["0xf%x"]`)), 0.07) // The report takes quota.
		queued := b.postCalls(batchOf(many(74, `eth_getTransactionReceipt ["0xe%x"]`)))
		time.Sleep(time.Millisecond) // virtual
		c := b.postCalls(batchOf(many(20, someLogs), many(180, someReceipt)))
		<-c.done
		<-queued.done
		if c.status != 200 || strings.Contains(c.fields, "Retry-After") {
			t.Errorf("status %d, with the fields %s", c.status, c.fields)
		}
	})
	inBubble(t, "it gets 429 if every account is spent", func(t *testing.T) {
		b := newBucketBench(t, "")
		b.script(func(string, int) string {
			return reply("403 Forbidden", `{"error":{"code":429,"message":"Monthly capacity limit exceeded"}}`, jsonType)
		})
		b.postCalls(call("1", readLatest)).want(t, 429, 0)
		b.postCalls(batchOf(many(180, someReceipt))).want(t, 429, 0)
	})
}

func TestCallsGetQuotaInTheCallersOrder(t *testing.T) {
	for name, row := range map[string]struct {
		settings, logs string
		served         int
	}{
		"within max_wait":        {"", someLogs, 72},
		"without max_wait":       {"max_wait: 0s,", someLogs, 47},
		"without a cache":        {"cache_mode: off,", someLogs, 72},
		"the first part is slow": {"", `eth_getLogs [{"address":"%#x","fromBlock":"0x1","toBlock":"0x7"}]`, 52},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBucketBench(t, row.settings)
			codes, served := b.postCalls(batchOf(many(1, someWrite), []string{"eth_blockNumber"}, many(98, row.logs))).codes(t)
			want := append(make([]int, row.served), slices.Repeat([]int{429}, 100-row.served)...)
			if !slices.Equal(codes, want) || len(b.executed) != served || b.throttled != 0 {
				t.Errorf("%d calls are paid, %d throttled and %d served: %v", len(b.executed), b.throttled, served, codes)
			}
		})
	}
}

func TestRepeatsLeaveQuotaForEarlierCalls(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newBucketBench(t, "")
		b.level = 1000
		codes, _ := b.postCalls(batchOf(many(1, someWrite), []string{"eth_blockNumber"}, many(98, someLogs))).codes(t)
		if codes[0] != 0 || codes[1] != 0 || b.timesSent("eth_sendRaw") != 1 {
			t.Errorf("the codes are %v", codes)
		}
	})
}

func TestThrottledTraceIsRepeated(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newBucketBench(t, "")
		b.level = 1500
		if _, served := b.postCalls(batchOf(many(2, `debug_traceTransaction ["%#x"]`))).codes(t); served != 2 || len(b.executed) != 2 {
			t.Errorf("%d calls are served, and %d paid", served, len(b.executed))
		}
	})
}

func TestPresetsRecogniseAThrottleWithoutAnID(t *testing.T) {
	for name, row := range map[string]struct{ preset, throttle string }{
		"Infura, bare":  {"infura-core", bareThrottle},
		"Infura, null":  {"infura-core", nullThrottle},
		"Alchemy, bare": {"alchemy-free", `{"code":429,"message":"capacity"}`},
		"Alchemy, null": {"alchemy-free", `{"jsonrpc":"2.0","id":null,"error":{"code":429,"message":"capacity"}}`},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newOddBench(t, strings.Replace(alchemyFree, "alchemy-free", row.preset, 1), func(r []string) string {
				return batch(r[0], row.throttle)
			})
			c := q.postCalls(batchOf([]string{"eth_chainId"}, many(2, `eth_getBalance ["%#x","0x1"]`)))
			c.want(t, 200, 1)
			if _, served := c.codes(t); served != 3 || q.timesSent("eth_getBalance") != 3 {
				t.Errorf("%d reads were sent for %s", q.timesSent("eth_getBalance"), c.body)
			}
		})
	}
}

// callsSentTo counts the requests at a host, apart from the node's own checks.
func (q *queueBench) callsSentTo(host string) (n int) {
	for _, request := range q.sent() {
		if strings.Contains(request.text, host) && checkReply(request.text) == "" && !strings.Contains(request.text, "eth_blockNumber") {
			n++
		}
	}
	return n
}

func (b *bucketBench) serveChain(request string, n int) string {
	if isReport(request) {
		return checkReply(request)
	}
	return b.serve(bodyOf(request), n)
}
