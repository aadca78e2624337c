package proxy

import (
	"strings"
	"testing"
	"time"
)

// largeSearch is a read whose body is streamed, so that it cannot be sent twice.
var largeSearch = "GET /search " + strings.Repeat("x", 100<<10)

func TestRESTReadBeyondThePlan(t *testing.T) {
	beyond := inTurn(isBeyondPlan)
	playSituations(t, map[string]situation{
		"the spare has the feature": {main: beyond, tried: "main spare", got: "200 spare"},
		"a POST":                    {request: "POST /x {}", main: beyond, tried: "main", got: "400 main: upgrade"},
		"a streamed body":           {request: largeSearch, main: beyond, tried: "main", got: "400 main: upgrade"},
		"the spare finds a fault":   {main: beyond, spare: inTurn(plainStatus(422)), tried: "main spare", got: "400 main: upgrade"},
		"the spare finds nothing":   {main: beyond, spare: inTurn(plainStatus(404)), tried: "main spare", got: "404 spare: page"},
		"a sibling account fails":   {accounts: "main sibling", main: beyond, sibling: inTurn(isDown), tried: "main sibling", got: "400 main: upgrade"},
		"the spare has no quota":    {before: outOfQuota("spare", time.Hour), main: beyond, tried: "main", got: "400 main: upgrade"},
		"the caller has left":       {main: inTurn(slowly(1, isBeyondPlan)), meanwhile: callerLeaves(false), tried: "main", got: "400 main: upgrade", seconds: 1},
		"an error that is too large to keep": {
			accounts: "main:terse spare", main: inTurn(inChunks(402, "Server: a", 0, "main: page"+strings.Repeat("!", 100<<10))),
			tried: "main", got: "402 main: page",
		},
	})
}

func TestAccountWithTheSameLimitIsNotPaidAgain(t *testing.T) {
	beyond, refused := inTurn(isBeyondPlan), "400 main: upgrade"
	playSituations(t, map[string]situation{
		"the same route": {main: beyond, spare: beyond, tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main", refused, 0)},
		"another route": {
			main: beyond, spare: inTurn(isBeyondPlan, succeeds), tried: "main spare", got: refused,
			then: nextRequest("GET /y", "main spare", "200 spare", 0),
		},
		"another error": {
			main: beyond, spare: inTurn(isDown, succeeds), tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
		},
		"an error that breaks off": {
			main: beyond, tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
			spare: inTurn(breaksOff(400), succeeds),
		},
		"an outage of both is no limit": {
			main: inTurn(isDown, wholeError(503, 0, "upgrade")), spare: inTurn(isDown, succeeds), tried: "main spare", got: "503 main: page",
			then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
		},
	})
}

func TestLimitOfAPlanIsRememberedByMethod(t *testing.T) {
	const refused = "400 main: upgrade"
	sameError := func(r *mockRequest) {
		r.reply(400, `{"jsonrpc":"2.0","id":null,"error":{"code":-32000,"message":"main: upgrade"}}`, jsonType)
	}
	all := map[string]situation{
		"the same method":    {request: rpcBody(ethCall), then: nextRequest(rpcBody(`eth_call [{"to":"0xb"}]`), "main", refused, 0)},
		"another method":     {request: rpcBody(ethCall), then: nextRequest(rpcBody(getBalance), "main spare", "200 spare", 0)},
		"a limit on batches": {request: rpcBody(ethCall, getBalance), then: nextRequest(rpcBody(ethCall), "main spare", "200 spare", 0)},
	}
	for name, s := range all {
		s.provider, s.main, s.spare, s.tried, s.got = asRPC, inTurn(sameError), inTurn(sameError, succeeds), "main spare", refused
		all[name] = s
	}
	playSituations(t, all)
}

func TestRefusalOfAListWithAddedIDs(t *testing.T) {
	prices := func(r *mockRequest) {
		r.reply(200, directPrices(r.URL.Query(), func(string) int64 { return 0 }), jsonType, "Cache-Control: max-age=60")
	}
	inOneChunk := func(r *mockRequest) {
		inChunks(200, "Cache-Control: max-age=60", 0, directPrices(r.URL.Query(), func(string) int64 { return 0 }))(r)
	}
	ownPrice := func(t *testing.T, _ *failoverBench, c *timedCaller) {
		if c.body != pricesOf("c") {
			t.Errorf("the caller has got %s", c.body)
		}
	}
	const list = "GET /price?ids=c"
	playSituations(t, with(map[string]situation{
		"a plan may limit the number of ids": {request: list, main: inTurn(isBeyondPlan, prices), tried: "main main", got: "200 data", then: ownPrice},
		"a busy provider does not": {
			accounts: "main", request: list, main: inTurn(wholeError(409, 0, "overloaded")), tried: "main", got: "409 main: overloaded",
		},
		"a list without a content type": {accounts: "main:bare", request: list, main: inTurn(inOneChunk), tried: "main", got: "200 data", then: ownPrice},
		"the retry of a failure adds no ids": {
			accounts: "main", provider: oneRetry, request: list, tried: "main main", got: "200 data", then: ownPrice,
			main: inTurn(func(r *mockRequest) {
				if r.URL.Query().Get("ids") == "c" {
					prices(r)
				} else {
					isDown(r)
				}
			}),
		},
	}, "cache_key: {normalize: true}, cache_items: [{path: /price, param: ids, max_ids: 6, max_url_length: 2000}], ", inOrder(earlier(1, "GET /price?ids=a,b", "main", prices), elapse(61*time.Second))))
}

func TestCallBeyondThePlan(t *testing.T) {
	beyond, reverts := inTurn(isBeyondPlan), inTurn(errorOfCalls(200, "eth_call", 3, "execution reverted"))
	playSituations(t, with(map[string]situation{
		"a revert is a result": {request: rpcBody(ethCall), main: beyond, spare: reverts, tried: "main spare", got: "200 spare: execution reverted"},
		"a revert beside a result and a notification": {
			request: batch(call("1", getBalance), call("", getBalance), call("2", ethCall)), main: beyond, spare: reverts,
			tried: "main spare", got: "200 spare, spare: execution reverted",
		},
		"the spare has its own error": {
			request: rpcBody(ethCall), main: beyond, spare: inTurn(wholeError(200, -32000, "pruned")), tried: "main spare", got: "400 main: upgrade",
		},
		"only one call of a batch moves": {
			request: rpcBody(getBalance, ethCall), main: inTurn(errorOfCalls(200, "eth_call", -32000, "upgrade")), tried: "main spare", got: "200 main, spare",
		},
		"a write stays": {request: rpcBody(sendTx), main: beyond, tried: "main", got: "400 main: upgrade"},
	}, asRPC, nil))
}
