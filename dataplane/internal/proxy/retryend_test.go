package proxy

import (
	"strings"
	"testing"
	"time"
)

func spendRetryBudget(b *failoverBench) {
	for ok := true; ok; {
		_, ok = b.snap.Plans[0].Budget.TryRetry(b.proxy.Clock())
	}
}

func TestNothingMoreIsSentForACallerWhoIsGone(t *testing.T) {
	all := map[string]situation{
		"no retry":                {accounts: "main", provider: oneRetry, main: inTurn(slowly(1, plainStatus(503, "Retry-After: 1"))), got: "503 main: page"},
		"no retry after a pause":  {accounts: "main", provider: oneRetry, main: inTurn(plainStatus(503, "Retry-After: 1")), got: "503 main: page"},
		"no failover":             {main: inTurn(slowly(1, isDown)), got: "503 main: page"},
		"no other account's turn": {main: inTurn(slowly(1, isSpent)), got: "429 proxy"},
	}
	for name, s := range all {
		s.meanwhile, s.tried, s.seconds = callerLeaves(false), "main", 1
		all[name] = s
	}
	playSituations(t, all)
}

func TestNothingMoreIsSentAfterTheTotalTimeout(t *testing.T) {
	playSituations(t, with(map[string]situation{
		"no failover": {main: slowSuccess, fields: []string{traced}, tried: "main", got: "504 proxy", seconds: 2, then: explainedAs("main 0 timeout")},
		"no pause that would outlast it": {
			accounts: "main", provider: oneRetry, main: inTurn(slowly(1.5, plainStatus(503, "Retry-After: 1"))), tried: "main",
			got: "503 main: page", seconds: 1.5,
		},
		"no wait for the end of a throttle": {
			accounts: "main", provider: oneRetry, main: inTurn(slowly(1.5, throttles)), tried: "main", got: "429 proxy", seconds: 1.5,
		},
		"a wait within max_wait does not count": {
			accounts: "main", provider: oneRetry + mayQueue, main: inTurn(slowly(1.5, throttles), succeeds), tried: "main main", got: "200 main", seconds: 2.5,
		},
	}, "timeout: {total: 2s}, ", nil))
}

func TestRetryNeedsQuotaBudgetAndAClosedBreaker(t *testing.T) {
	once := inTurn(plainStatus(503, "Retry-After: 1"), succeeds)
	playSituations(t, with(map[string]situation{
		"it has all three": {accounts: "main", main: once, tried: "main main", got: "200 main", seconds: 1},
		"no quota":         {accounts: "main:hourly", main: once, tried: "main", got: "503 main: page"},
		"no budget":        {accounts: "main", before: spendRetryBudget, main: once, tried: "main", got: "503 main: page"},
		"no budget after a throttle": {
			accounts: "main", before: spendRetryBudget, main: inTurn(throttles, succeeds), tried: "main", got: "429 proxy",
		},
		"its failure opens the breaker": {
			accounts: "main", before: earlier(4, "POST /y {}", "main", isDown), main: once, tried: "main", got: "503 main: page",
		},
		"the breaker opens during the pause": {
			accounts: "main", main: once, meanwhile: atSecond(0.5, earlier(4, "POST /y {}", "main", isDown)),
			tried: "main main main main main", got: "503 main: page", seconds: 1,
		},
		"a failure signal with any status": {accounts: "main", main: inTurn(wholeError(500, 0, "failed"), succeeds), tried: "main main", got: "200 main"},
		"a call's garbled 500 is not retried": {
			accounts: "main", provider: asRPC, request: rpcBody(getBalance), main: inTurn(plainStatus(500), succeeds), tried: "main", got: "500 main: page",
		},
		"the last error replaces the first": {accounts: "main sibling", main: inTurn(isDown, plainStatus(500)), tried: "main main", got: "500 main: page"},
		"the budget is spent during a throttle": {
			accounts: "main", main: inTurn(throttles, succeeds), meanwhile: atSecond(0.5, spendRetryBudget), tried: "main", got: "429 proxy", seconds: 1,
		},
	}, oneRetry, nil))
}

func TestWhichRefusalsMoveToAnotherAccount(t *testing.T) {
	playSituations(t, map[string]situation{
		"a read after a 429 without a signal": {main: inTurn(plainStatus(429)), tried: "main spare", got: "200 spare"},
		"not a POST, which may have run":      {request: "POST /x {}", main: inTurn(plainStatus(429)), tried: "main", got: "429 main: page"},
		"a 429 of unknown length": {
			accounts: "main:bare spare:bare", main: inTurn(inChunks(429, "Server: a", 0, "main: page")), tried: "main spare", got: "200 spare",
		},
		"a read waits for the spare's quota": {
			provider: mayQueue, before: outOfQuota("spare", time.Second), main: inTurn(isDown), tried: "main spare", got: "200 spare", seconds: 1,
		},
		"a throttle needs no retry budget": {provider: oneRetry, before: spendRetryBudget, main: inTurn(throttles), tried: "main spare", got: "200 spare"},
		"nor does the wait for the spare": {
			provider: oneRetry + mayQueue, before: inOrder(spendRetryBudget, outOfQuota("spare", 2*time.Second)), main: inTurn(throttles),
			tried: "main spare", got: "200 spare", seconds: 2,
		},
		"a bad key with no other one": {accounts: "main", main: inTurn(wholeError(401, 0, "invalid key")), tried: "main", got: "401 main: invalid key"},
		"a POST after a signal of unknown length": {
			accounts: "main:terse spare:terse", request: "POST /x {}", main: inTurn(inChunks(429, "Server: a", 0, "main: page")),
			tried: "main spare", got: "200 spare",
		},
		"a sibling account gets the only place for a probe": {
			accounts: "main:bare sibling:bare", document: "circuit_breaker: {half_open_requests: 1}", before: inOrder(mainOutage, elapse(30*time.Second)),
			main: inTurn(inChunks(429, "Server: a", 0, "main: page")), tried: "main sibling", got: "200 sibling",
		},
		"a throttle with a long text and status 200": {
			main: inTurn(inChunks(200, jsonType, 0, `{"error":{"message":"throttled`+strings.Repeat("!", 10<<10)+`"}}`)), tried: "main spare", got: "200 spare",
		},
		"a refusal that arrives slowly": {
			main: inTurn(inChunks(403, jsonType, time.Second, `{"error":`, `{"message":"spent"}}`)), tried: "main spare", got: "200 spare", seconds: 1,
		},
		"not the first upstream's 403 without a signal": {main: inTurn(plainStatus(403)), tried: "main", got: "403 main: page"},
	})
}

func TestHowOftenAThrottledRequestIsRepeated(t *testing.T) {
	const threeRetries = "retry: {times: 3, delay: 1ms}, "
	reads, throttled := rpcBody(getBalance, ethCall), inTurn(errorOfCalls(200, "eth_call", 429, "throttled"))
	someCalls := "200 main, main: throttled"
	playSituations(t, map[string]situation{
		"retry.times if that is free": {
			accounts: "main:lenient", provider: threeRetries + mayQueue, main: inTurn(throttles), tried: "main main main main",
			got: "429 proxy", seconds: 0.3,
		},
		"once if it is charged": {
			accounts: "main:strict", provider: threeRetries + mayQueue, main: inTurn(throttles), tried: "main main", got: "429 proxy",
			seconds: 1,
		},
		"free calls of a batch four times": {
			accounts: "main:lenient", provider: asRPC + oneRetry + mayQueue,
			request: rpcBody(getBalance, ethCall, `eth_getCode ["0x1"]`, `eth_getCode ["0x2"]`, `eth_getCode ["0x3"]`, `eth_getCode ["0x4"]`, `eth_getCode ["0x5"]`),
			main:    inTurn(servesOneCall), tried: "main main main main main",
			got: "200 main, main, main, main, main, main: throttled, main: throttled", seconds: 0.4,
		},
		"those only with max_wait": {
			accounts: "main:lenient", provider: asRPC + oneRetry, request: rpcBody(getBalance, ethCall, balanceAt(1), balanceAt(2)),
			main: inTurn(servesOneCall), tried: "main main", got: "200 main, main, main: throttled, main: throttled", seconds: 0.1,
		},
		"charged calls of a batch once": {
			accounts: "main", provider: asRPC + threeRetries + mayQueue, request: rpcBody(getBalance, ethCall, balanceAt(1), balanceAt(2)),
			main: inTurn(servesOneCall), tried: "main main", got: "200 main, main, main: throttled, main: throttled", seconds: 1,
		},
		"no calls with retries off": {accounts: "main:lenient", provider: asRPC + mayQueue, request: reads, main: throttled, tried: "main", got: someCalls},
	})
}

// servesOneCall throttles all calls of a batch but the first.
func servesOneCall(r *mockRequest) {
	calls := 0
	r.reply(200, r.results(func(string) string {
		calls++
		if calls > 1 {
			return r.errorMember(429, "throttled")
		}
		return ""
	}), jsonType)
}

func TestOneRequestTriesEightKeysAtMost(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		var keys []string
		for i := range 10 {
			keys = append(keys, numbered("{value_env: KEY_K", i)+"}")
		}
		q := newQueueBench(t, `providers: {api: {UP, auth: {type: header, header: X-Key}, plan: p, accounts: {main: {keys: [`+strings.Join(keys, ", ")+`]}}}}
plans: {p: {`+failoverPlans["ample"]+`}}`)
		q.respondTo("", says(401, jsonType, `{"error":{"message":"invalid key"}}`))
		q.start("/api/x").want(t, 401, 0)
		q.wantPaid(8)
	})
}
