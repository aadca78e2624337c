package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRESTErrorOfASpareStandsIfItIsAboutTheRequest(t *testing.T) {
	all := map[string]situation{}
	for _, status := range []int{400, 404, 409, 410, 412, 416, 422} {
		all[fmt.Sprint(status)] = situation{main: inTurn(isDown), spare: inTurn(plainStatus(status)), tried: "main spare", got: fmt.Sprint(status, " spare: page")}
	}
	playSituations(t, all)
}

func TestRESTErrorOfTheSpareItselfLeavesTheFirstError(t *testing.T) {
	all := map[string]situation{}
	for name, step := range map[string]mockStep{
		"an expired key":             plainStatus(403),
		"a server error":             plainStatus(500),
		"a smaller plan":             isBeyondPlan,
		"a smaller plan, as 404":     wholeError(404, 0, "upgrade"),
		"a throttle with status 400": wholeError(400, 0, "throttled"),
		"a failure with status 400":  wholeError(400, 0, "failed"),
		"a failure with status 200":  wholeError(200, 0, "failed"),
		"a throttle with status 200": wholeError(200, 0, "throttled"),
		"a 400 that breaks off":      breaksOff(400),
	} {
		all[name] = situation{main: inTurn(isDown), spare: inTurn(step), tried: "main spare", got: "503 main: page"}
	}
	playSituations(t, all)
}

func TestRequestGoesOnAsIfThereWereNoSpare(t *testing.T) {
	forbidden := inTurn(plainStatus(403))
	playSituations(t, map[string]situation{
		"the retry still happens": {provider: oneRetry, main: inTurn(isDown, succeeds), spare: forbidden, tried: "main spare main", got: "200 main"},
		"a HEAD":                  {request: "HEAD /x", main: inTurn(isDown), spare: forbidden, tried: "main spare", got: "503"},
		"a PUT is no read":        {request: "PUT /x {}", main: inTurn(isDown), spare: forbidden, tried: "main spare", got: "403 spare: page"},
		"a broken connection":     {main: inTurn(hangsUp), spare: forbidden, tried: "main spare", got: "502 proxy"},
		"an error in chunks": {
			accounts: "main:bare spare:bare", main: inTurn(inChunks(503, "Server: a", 0, "main: page")), spare: forbidden,
			tried: "main spare", got: "503 main: page",
		},
		"an error that never ends does not hold up the spare": {
			accounts: "main:bare spare:bare", main: inTurn(inChunks(503, "Server: a", time.Hour, "main", ": page")), spare: forbidden,
			tried: "main spare", got: "403 spare: page", seconds: 0.25,
		},
		"an error that is too large to keep": {
			main: inTurn(inChunks(503, "Server: a", 0, "main: page"+strings.Repeat("!", 100<<10))), spare: forbidden,
			tried: "main spare", got: "403 spare: page",
		},
		"the spare's breaker is open": {
			provider: oneRetry, before: spareOutage, main: inTurn(isDown, succeeds), tried: "main main", got: "200 main",
		},
		"the spare has no place for a probe": {
			provider: oneRetry, before: spareProbesBusy, main: inTurn(isDown, succeeds), tried: "main main", got: "200 main",
		},
	})
}

func TestRESTOverflowToABrokenSpare(t *testing.T) {
	short, long := outOfQuota("main", time.Second), outOfQuota("main", time.Hour)
	forbidden := inTurn(plainStatus(403))
	playSituations(t, map[string]situation{
		"a read waits for the first account": {provider: mayQueue, before: short, spare: forbidden, tried: "spare main", got: "200 main", seconds: 1},
		"a POST may have been executed":      {provider: mayQueue, before: short, request: "POST /x {}", spare: forbidden, tried: "spare", got: "403 spare: page"},
		"the first upstream's error is final": {
			provider: mayQueue, before: short, spare: inTurn(isDown), main: forbidden, tried: "spare main", got: "403 main: page", seconds: 1,
		},
		"the spare's plan is not the last word": {
			provider: mayQueue, before: short, spare: inTurn(isBeyondPlan), main: inTurn(isDown), tried: "spare main", got: "503 main: page", seconds: 1,
		},
		"a retry at the spare replaces its first error": {
			provider: oneRetry, before: long, spare: inTurn(isDown, plainStatus(500)), tried: "spare spare", got: "500 spare: page",
		},
		"the spare has no place for a probe": {before: inOrder(spareProbesBusy, long), got: "503 proxy"},
	})
}

func TestCallErrorOfASpareAfterAFailure(t *testing.T) {
	all := map[string]situation{}
	for name, row := range map[string]struct {
		spare mockStep
		got   string
	}{
		"invalid parameters":         {wholeError(200, -32602, "invalid"), "200 spare: invalid"},
		"a page with status 400":     {plainStatus(400), "400 spare: page"},
		"a page with status 422":     {plainStatus(422), "422 spare: page"},
		"a wrong URL":                {plainStatus(404), "503 main: page"},
		"an unknown method":          {wholeError(200, -32601, "unknown"), "503 main: page"},
		"a throttle with no signal":  {wholeError(429, -32005, "too many"), "503 main: page"},
		"a key that is not accepted": {wholeError(403, -32000, "forbidden"), "503 main: page"},
		"a result that is streamed":  {resultIs(`"` + strings.Repeat("a", 3<<20) + `"`), "200 " + strings.Repeat("a", 20)},
	} {
		all[name] = situation{provider: asRPC, request: rpcBody(getBalance), main: inTurn(isDown), spare: inTurn(row.spare), tried: "main spare", got: row.got}
	}
	playSituations(t, all)
}

func TestCallerNeverGetsASparesRefusalOfItsKey(t *testing.T) {
	long := outOfQuota("main", time.Hour)
	all := map[string]situation{
		"a write goes on to the first account": {
			provider: asRPC + mayQueue, before: outOfQuota("main", time.Second), request: rpcBody(otherWrite), spare: inTurn(plainStatus(401)),
			tried: "spare main", got: "200 main", seconds: 1,
		},
		"a batch is refused as invalid": {
			provider: asRPC, before: long, request: rpcBody(getBalance, ethCall), spare: inTurn(wholeError(403, -32600, "forbidden")),
			tried: "spare", got: "429 proxy",
		},
		"but a batch's results come with status 403": {
			provider: asRPC, before: long, request: rpcBody(getBalance, ethCall), spare: inTurn(errorOfCalls(403, "eth_call", -32000, "forbidden")),
			tried: "spare", got: "403 spare, spare: forbidden",
		},
		"the first upstream's breaker is open": {
			provider: asRPC, before: mainOutage, request: rpcBody(getBalance), spare: inTurn(plainStatus(401)), tried: "spare", got: "503 proxy",
		},
	}
	for _, status := range []int{401, 402, 403} {
		all[fmt.Sprint(status)] = situation{provider: asRPC, before: long, request: rpcBody(getBalance), spare: inTurn(plainStatus(status)), tried: "spare", got: "429 proxy"}
	}
	playSituations(t, all)
}

func TestOverflowToASpareThatLacksAFeature(t *testing.T) {
	reads, noBatches := rpcBody(getBalance, ethCall), wholeError(200, -32600, "invalid")
	all := map[string]situation{
		"an unknown method": {request: rpcBody(ethCall), spare: inTurn(wholeError(200, -32601, "unknown")), tried: "spare main", got: "200 main", seconds: 1},
		"an unknown write": {
			request: rpcBody(otherWrite), spare: inTurn(wholeError(200, -32601, "unknown")), tried: "spare main", got: "200 main",
			seconds: 1,
		},
		"one method of a batch": {
			request: reads, spare: inTurn(errorOfCalls(200, "eth_call", -32601, "unknown")), tried: "spare main", got: "200 spare, main",
			seconds: 1,
		},
		"no batches":                {request: reads, spare: inTurn(noBatches), tried: "spare main", got: "200 main, main", seconds: 1},
		"a batch may have executed": {request: rpcBody(getBalance, otherWrite), spare: inTurn(noBatches), tried: "spare", got: "200 spare: invalid"},
		"a batch does not parse":    {request: reads, spare: inTurn(wholeError(200, -32700, "syntax")), tried: "spare", got: "200 spare: syntax"},
		"one call's bad parameters": {
			request: reads, spare: inTurn(errorOfCalls(200, "eth_call", -32602, "invalid")), tried: "spare",
			got: "200 spare, spare: invalid",
		},
		"an invalid single call": {
			request: rpcBody(ethCall), tried: "spare", got: "200 spare: invalid",
			spare: inTurn(func(r *mockRequest) {
				r.reply(200, `{"jsonrpc":"2.0","id":null,`+r.errorMember(-32600, "invalid")+`}`, jsonType)
			}),
		},
		"an invalid call that the error names": {
			request: reads, tried: "spare", got: "200 spare: invalid",
			spare: inTurn(func(r *mockRequest) {
				r.reply(200, `{"jsonrpc":"2.0","id":2,`+r.errorMember(-32600, "invalid")+`}`, jsonType)
			}),
		},
	}
	playSituations(t, with(all, asRPC+mayQueue, inOrder(headIsKnown, outOfQuota("main", time.Second))))
}

func TestMissingMethodStandsOnlyIfNobodyElseCanServe(t *testing.T) {
	reads := rpcBody(getBalance, ethCall)
	unknown, oneUnknown := inTurn(wholeError(200, -32601, "unknown")), inTurn(errorOfCalls(200, "eth_call", -32601, "unknown"))
	playSituations(t, with(map[string]situation{
		"the first account is spent":  {request: rpcBody(ethCall), main: inTurn(isSpent), spare: unknown, tried: "main spare", got: "200 spare: unknown"},
		"a batch keeps other results": {request: reads, main: inTurn(isSpent), spare: oneUnknown, tried: "main spare", got: "200 spare, spare: unknown"},
		"a retry can serve the batch": {
			provider: "retry: {times: 2, delay: 1ms}, ", request: reads, main: inTurn(isDown, isDown, succeeds), spare: oneUnknown, tried: "main main spare main",
			got: "200 main, main",
		},
		"another spare has it": {
			accounts: "main spare third", request: rpcBody(ethCall), main: inTurn(isSpent), spare: unknown, tried: "main spare third", got: "200 third",
		},
		"the first upstream is on probation": {
			before: inOrder(mainOutage, elapse(30*time.Second)), request: rpcBody(ethCall), main: inTurn(isDown), spare: unknown,
			tried: "main spare", got: "200 spare: unknown",
		},
		"a sibling account can serve": {
			accounts: "main spare sibling", request: rpcBody(ethCall), main: inTurn(isSpent), spare: unknown, tried: "main spare sibling", got: "200 sibling",
		},
	}, asRPC, nil))
}

func TestServerErrorOfASpareIsRetriedAfterARefusal(t *testing.T) {
	once := inTurn(isDown, succeeds)
	playSituations(t, map[string]situation{
		"the first account is spent":  {provider: oneRetry, main: inTurn(isSpent), spare: once, tried: "main spare spare", got: "200 spare"},
		"retries are off":             {main: inTurn(isSpent), spare: once, tried: "main spare", got: "429 proxy"},
		"an error that will not pass": {provider: oneRetry, main: inTurn(isSpent), spare: inTurn(plainStatus(500)), tried: "main spare", got: "429 proxy"},
		"no response":                 {provider: oneRetry, main: inTurn(isSpent), spare: inTurn(hangsUp), tried: "main spare", got: "429 proxy"},
		"a failure is no refusal": {
			provider: oneRetry, accounts: "main:hourly spare", main: inTurn(isDown), spare: once, tried: "main spare",
			got: "503 main: page",
		},
		"the first account's repeat comes first": {
			provider: oneRetry + mayQueue, main: inTurn(throttles, succeeds), spare: once, tried: "main spare main", got: "200 main", seconds: 1,
		},
		"the spare comes last": {
			provider: oneRetry + mayQueue, main: inTurn(throttles, isSpent), spare: once, tried: "main spare main spare", got: "200 spare", seconds: 1,
		},
		"a broken spare gets no second chance": {
			provider: oneRetry + mayQueue, main: inTurn(throttles, isSpent), spare: inTurn(plainStatus(403)), tried: "main spare main",
			got: "429 proxy", seconds: 1,
		},
		"the spare gets all retries": {
			provider: "retry: {times: 2, delay: 1ms}, ", main: inTurn(isSpent), spare: inTurn(isDown), tried: "main spare spare spare",
			got: "503 spare: page",
		},
	})
}

// spareProbesBusy fills the spare's three places for probes.
func spareProbesBusy(b *failoverBench) {
	inOrder(spareOutage, elapse(30*time.Second), outOfQuota("main", time.Second))(b)
	b.set("spare", slowly(9, succeeds))
	for i := range 3 {
		b.send(numbered("GET /probe", i))
	}
	time.Sleep(time.Second) // virtual
}
