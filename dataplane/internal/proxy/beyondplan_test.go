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
	})
}

func TestAccountWithTheSameLimitIsNotPaidAgain(t *testing.T) {
	beyond, refused := inTurn(isBeyondPlan), "400 main: upgrade"
	playSituations(t, map[string]situation{
		"the same route": {main: beyond, spare: beyond, tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main", refused, 0)},
		"another route":  {main: beyond, spare: inTurn(isBeyondPlan, succeeds), tried: "main spare", got: refused, then: nextRequest("GET /y", "main spare", "200 spare", 0)},
		"another error": {
			main: beyond, spare: inTurn(isDown, succeeds), tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
		},
		"an error that breaks off": {
			main: beyond, tried: "main spare", got: refused, then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
			spare: inTurn(func(r *mockRequest) {
				r.write("HTTP/1.1 400 Bad Request\r\nContent-Length: 9\r\n\r\ncut")
				hangsUp(r)
			}, succeeds),
		},
		"an outage of both is no limit": {
			main: inTurn(isDown, wholeError(503, 0, "upgrade")), spare: inTurn(isDown, succeeds), tried: "main spare", got: "503 main: page",
			then: nextRequest("GET /x?page=2", "main spare", "200 spare", 0),
		},
		"another method": {
			provider: asRPC, request: rpcBody(ethCall), main: beyond, spare: inTurn(isBeyondPlan, succeeds), tried: "main spare", got: refused,
			then: nextRequest(rpcBody(getBalance), "main spare", "200 spare", 0),
		},
		"a limit on batches": {
			provider: asRPC, request: rpcBody(ethCall, getBalance), main: beyond, spare: inTurn(isBeyondPlan, succeeds), tried: "main spare", got: refused,
			then: nextRequest(rpcBody(ethCall), "main spare", "200 spare", 0),
		},
	})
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
