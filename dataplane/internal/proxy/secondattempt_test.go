package proxy

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// noDescriptorFor lets the node run out of file descriptors when it connects to an account.
func noDescriptorFor(account string) preparation {
	return func(b *failoverBench) { b.edit(account, func(a *mockAccount) { a.dialError = syscall.EMFILE }) }
}

// leavesAfter is callerLeaves, that much later.
func leavesAfter(d time.Duration) func(*failoverBench, *caller) {
	return func(b *failoverBench, c *caller) {
		time.Sleep(d) // virtual
		callerLeaves(true)(b, c)
	}
}

func TestNodeRunsOutOfDescriptors(t *testing.T) {
	playSituations(t, map[string]situation{
		"that is no reason for failover": {before: noDescriptorFor("main"), got: "503 proxy"},
		"the first attempt outlives its hedge": {
			provider: hedging, before: noDescriptorFor("spare"), main: slowSuccess, tried: "main", got: "200 main", seconds: 20,
		},
		"the sending before a resend is paid": {
			accounts: "main", before: idleConnection, main: inTurn(slowly(1, hangsUp)), meanwhile: atSecond(0.5, noDescriptorFor("main")),
			tried: "main", got: "503 proxy", seconds: 1, then: billed("main", 2),
		},
	})
}

func TestHedgeLeavesNothingBehind(t *testing.T) {
	playSituations(t, with(map[string]situation{
		"a skipped one returns its quota at once": {
			accounts: "main spare:hourly", before: spendRetryBudget, main: slowSuccess, tried: "main spare", got: "200 main", seconds: 20,
			meanwhile: atSecond(2, outOfQuota("main", time.Second), func(b *failoverBench) { b.finish("GET /other") }),
		},
		"the caller leaves its stream": {
			accounts: "main", main: inTurn(slowly(9, succeeds), inChunks(200, eventStream, time.Hour, "main: page", "!")),
			meanwhile: leavesAfter(time.Second), tried: "main main", got: "200 main: page", seconds: 1.5,
		},
		"a REST read needs no head": {provider: asEVM, main: slowSuccess, tried: "main spare", got: "200 spare", seconds: 1},
		"a broken connection does not beat an error": {
			provider: asEVM, before: inOrder(headIsKnown, spareHasNamed(1000), outOfQuota("main", time.Second/2)), request: rpcBody(getBalance),
			spare: inTurn(slowly(2, isDown)), main: inTurn(breaksOff(200), succeeds), tried: "spare main main", got: "200 main", seconds: 2,
		},
		"a large result arrives whole": {
			accounts: "main", provider: asRPC, request: rpcBody(getBalance), tried: "main main", got: "200 main", seconds: 1,
			main: inTurn(slowly(9, succeeds), inChunks(200, jsonType, 0, firstHalf+strings.Repeat(" ", 3<<20)+secondHalf)),
		},
	}, hedging, nil))
}

func TestSlowErrorOutlivesACancelledRetry(t *testing.T) {
	opensBreaker := atSecond(0.5, earlier(4, "POST /y {}", "main", isDown), (*failoverBench).forget)
	playSituations(t, with(map[string]situation{
		"the caller gets all of it": {
			accounts: "none", main: inTurn(inChunks(503, "Retry-After: 1\r\n"+eventStream, 2*time.Second, "main", ": page")), meanwhile: opensBreaker,
			got: "503 main: page", seconds: 2,
		},
		"the caller leaves it": {
			accounts: "none", main: inTurn(inChunks(503, "Retry-After: 1\r\n"+eventStream, time.Hour, "main: page", "!")), got: "503 main: page", seconds: 2,
			meanwhile: func(b *failoverBench, c *caller) {
				opensBreaker(b, c)
				leavesAfter(time.Second)(b, c)
			},
		},
	}, oneRetry, nil))
}

func TestThrottledCallsAfterTheLastRetry(t *testing.T) {
	const someCalls = "200 main, main: throttled"
	reads := rpcBody(getBalance, ethCall)
	playSituations(t, with(map[string]situation{
		"a free repeat follows": {
			accounts: "main:lenient", request: reads, main: inTurn(isDown, servesOneCall), tried: "main main main", got: "200 main, main", seconds: 0.1,
		},
		"not if the caller does not wait": {
			accounts: "main:lenient", request: reads, fields: []string{noWait}, main: inTurn(isDown, servesOneCall), tried: "main main", got: someCalls,
		},
		"not if the plan charges every call": {accounts: "main", request: reads, main: inTurn(isDown, servesOneCall), tried: "main main", got: someCalls},
		"not after a throttle that was charged": {
			accounts: "main:strict", request: reads, main: inTurn(throttles, servesOneCall), tried: "main main", got: someCalls, seconds: 1,
		},
	}, asRPC+oneRetry+mayQueue, nil))
}

const priceLists = "cache_key: {normalize: true}, cache_items: [{path: /price, param: ids, max_ids: 6, max_url_length: 2000}], "

func TestAddedIDsSurviveAFailureThatTheyCannotCause(t *testing.T) {
	const list = "GET /price?ids=c"
	prices := func(r *mockRequest) {
		r.reply(200, directPrices(r.URL.Query(), func(string) int64 { return 0 }), jsonType, "Cache-Control: max-age=60", "Connection: close")
	}
	othersAreCached := nextRequest("GET /price?ids=a,b", "", "200 data", 0)
	playSituations(t, with(map[string]situation{
		"a throttle": {request: list, main: inTurn(throttles), spare: inTurn(prices), tried: "main spare", got: "200 data", then: othersAreCached},
		"a refused connection": {
			before: unreachable("main"), request: list, spare: inTurn(prices), tried: "spare", got: "200 data", then: othersAreCached,
		},
	}, priceLists, inOrder(earlier(1, "GET /price?ids=a,b", "main", prices), elapse(61*time.Second))))
}

func TestEventsForAListAreNotHeldBack(t *testing.T) {
	playSlowBodies(t, map[string]slowBody{
		"": {situation{provider: priceLists, request: "GET /price?ids=c"}, inChunks(200, eventStream, time.Second, firstHalf, secondHalf), 0},
	})
}

func TestSecondChargedThrottleIsFinal(t *testing.T) {
	playSituations(t, map[string]situation{"also after a free one": {
		accounts: "main:strict", provider: "retry: {times: 3, delay: 1ms}, " + mayQueue,
		main:  inTurn(throttles, wholeError(403, -32000, "throttled"), throttles),
		tried: "main main main", got: "429 proxy", seconds: 2,
	}})
}

func TestSlowConnectBringsNoRequestsCloserTogether(t *testing.T) {
	playSituations(t, map[string]situation{"": {
		accounts: "main:paced", provider: mayQueue, before: inOrder(connectTakes(time.Second/2), idleConnection),
		tried: "main", got: "200 main", seconds: 1,
	}})
}

func TestListWithoutAddedIDsKeepsItsCoding(t *testing.T) {
	packed := gzipText(pricesOf("c"))
	playSituations(t, map[string]situation{"": {
		accounts: "main:bare", provider: priceLists, request: "GET /price?ids=c", fields: []string{"Accept-Encoding: gzip"},
		main: inTurn(inChunks(200, jsonType+"\r\n"+gzipCoding, 0, packed)), tried: "main", got: "200 data",
		then: func(t *testing.T, _ *failoverBench, c *timedCaller) {
			if c.body != packed {
				t.Errorf("the caller has got %q", c.body)
			}
		},
	}})
}
