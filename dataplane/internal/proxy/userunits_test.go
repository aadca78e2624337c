package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/explain"
)

// thirtyCalls is an allowance of 30 eth_call at 26 CU.
const thirtyCalls = " max_wait: 30s, per_user: {rate: 1/h, burst: 780},"

func TestBatchGetsOnlyTheUsersAllowance(t *testing.T) {
	for _, row := range []struct{ before, calls, served int }{{0, 30, 30}, {0, 31, 30}, {0, 100, 30}, {0, 400, 30}, {20, 100, 10}, {29, 100, 1}} {
		inBubble(t, fmt.Sprint(row), func(t *testing.T) {
			b := newBucketBench(t, thirtyCalls)
			calls := many(row.before+row.calls, someState)
			if row.before > 0 {
				b.postCalls(batchOf(calls[:row.before]), ann).codes(t)
			}
			c := b.postCalls(batchOf(calls[row.before:]), ann)
			codes, served := c.codes(t)
			if served != row.served || codes[0] != 0 || strings.Count(c.body, "per_user") != row.calls-served || b.paidCalls() != 30 {
				t.Errorf("%d calls were served, and %d paid: %.300s", served, b.paidCalls(), c.body)
			}
			again := b.postCalls(batchOf(many(100, someReceipt)), ann)
			again.want(t, 429, 0, namesPerUser)
			if wait := again.retryAfter(); wait < time.Hour || wait > 27*time.Hour {
				t.Errorf("the next call is refused for %v", wait)
			}
		})
	}
}

// These calls belong to an earlier stage than eth_call, so no part tries them once state has been read.
func TestCallsBeyondTheAllowanceBlamePerUser(t *testing.T) {
	for name, rest := range map[string][]string{
		"logs":           many(10, someLogs),
		"the head":       {`eth_blockNumber []`},
		"a nonce":        many(1, `eth_getTransactionCount ["%#x","latest"]`),
		"state and logs": append(many(2, `eth_getBalance ["%#x","latest"]`), many(2, someLogs)...),
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBucketBench(t, thirtyCalls)
			c := b.postCalls(batchOf(many(30, someState), rest), ann)
			if _, served := c.codes(t); served != 30 || strings.Count(c.body, "per_user") != len(rest) {
				t.Errorf("%d calls were served: %s", served, c.body[len(c.body)-300:])
			}
			if line := b.lines(1)[0]; !strings.Contains(line, namesPerUser) {
				t.Errorf("the log has %s", line)
			}
		})
	}
}

func TestOneCallMayCostMoreThanTheUsersBurst(t *testing.T) {
	for _, calls := range []int{1, 5} {
		inBubble(t, fmt.Sprint(calls), func(t *testing.T) {
			b := newBucketBench(t, " per_user: {rate: 1/h, burst: 10},")
			if _, served := b.postCalls(batchOf(many(calls, someState)), ann).codes(t); served != 1 {
				t.Errorf("%d calls were served", served)
			}
		})
	}
}

func TestUnenforcedUserLimitSplitsNoBatch(t *testing.T) {
	inBubble(t, "40 calls", func(t *testing.T) {
		b := newBucketBench(t, " per_user: {rate: 1/h, burst: 780, enforce: false},")
		if _, served := b.postCalls(batchOf(many(40, someState)), ann).codes(t); served != 40 || len(b.sent()) != 1 {
			t.Errorf("%d calls were served in %d requests", served, len(b.sent()))
		}
	})
}

func TestPreviewOfABatchBeyondTheUsersBurst(t *testing.T) {
	inBubble(t, "100 calls", func(t *testing.T) {
		r := newBucketBench(t, thirtyCalls).preview(explain.Question{Method: "POST", Target: "/api", Body: batchOf(many(100, someState)), Fields: []string{ann}})
		if r.Status != 0 || !strings.Contains(r.Detail, "30 of 100") {
			t.Errorf("status %d: %s", r.Status, r.Detail)
		}
	})
}

// A body of over 64 KiB is streamed, so its later calls are priced after the check.
func TestStreamedBatchStaysWithinTheUsersBurst(t *testing.T) {
	long := []string{`eth_call [{"data":"0x` + strings.Repeat("0", 200_000) + `"},"latest"]`}
	for name, row := range map[string]struct {
		body   string
		status int
	}{
		"many calls first": {batchOf(many(40, someState), long), 422},
		"many calls last":  {batchOf(long, many(40, someState)), 422},
		"few calls":        {batchOf(long, many(20, someState)), 200},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBucketBench(t, thirtyCalls)
			c := b.postCalls(row.body, ann)
			<-c.done
			if c.status != row.status || (c.status == 422 && !strings.Contains(c.body, "per_user allows at once, which is 780 CU")) {
				t.Fatalf("%d: %.300s", c.status, c.body)
			}
			want := map[int]int{200: 9, 422: 30}[row.status]
			if _, served := b.postCalls(batchOf(many(50, `eth_call [{"from":"%#x"},"latest"]`)), ann).codes(t); served != want {
				t.Errorf("%d further calls were served, want %d", served, want)
			}
		})
	}
}

// The first upstream fails one call of each batch, and bills it. The spare then gets that call.
func TestUserPaysOnceForCallsThatAreSentAgain(t *testing.T) {
	inBubble(t, "two batches", func(t *testing.T) {
		q := newUserBench(t, `protocol: jsonrpc, cache_mode: 'off', per_user: {rate: 1/h, burst: 4},
  accounts: {a: {plan: p}, b: {plan: p, upstream: "http://127.0.0.1:2"}}`,
			"plans: {p: {windows: {day: {limit: 1000, per: day}}, signals: [{json: {at: error.message, has: internal}, means: failure}]}}")
		q.script(func(request string, _ int) string {
			if check := checkReply(request); check != "" {
				return check
			}
			body := echoRPC(bodyOf(request))
			if strings.Contains(request, `"id":1000`) && strings.Contains(request, `"id":1001`) {
				body = `[{"jsonrpc":"2.0","id":1000,"result":"0x1"},{"jsonrpc":"2.0","id":1001,"error":{"code":-32603,"message":"internal error"}}]`
			}
			return reply("200 OK", body, "Content-Type: application/json")
		})
		for range 2 {
			if _, served := q.postCalls(batchOf(many(2, `eth_getBalance ["%#x","0x1"]`)), ann).codes(t); served != 2 {
				t.Errorf("%d calls were served", served)
			}
		}
		q.postCalls(batchOf(many(1, someState)), ann).want(t, 429, 0, namesPerUser)
	})
}
