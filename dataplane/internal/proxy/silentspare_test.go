package proxy

import (
	"testing"
	"time"
)

var slowSuccess = inTurn(slowly(20, succeeds))

func TestOverflowLeavesASilentSpare(t *testing.T) {
	read := rpcBody(getBalance)
	playSituations(t, with(map[string]situation{
		"after five seconds":       {request: read, spare: slowSuccess, tried: "spare main", got: "200 main", seconds: 5},
		"logs are slow everywhere": {request: rpcBody(logsTo(5)), spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20},
		"a write may be executed":  {request: rpcBody(otherWrite), spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20},
		"most_left has no first":   {provider: "pick: most_left, ", request: read, spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20},
		"a shorter read timeout holds": {
			provider: "timeout: {read: 2s}, ", request: read, spare: slowSuccess, tried: "spare main", got: "200 main", seconds: 2.25,
		},
		"a shorter total holds": {provider: "timeout: {total: 2s}, ", request: read, spare: slowSuccess, tried: "spare", got: "504 proxy", seconds: 2},
		"the first account has no quota for long": {
			before: outOfQuota("main", time.Hour), request: read, spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20,
		},
		"it has lost its quota meanwhile": {
			meanwhile: atSecond(3, outOfQuota("main", time.Hour)), request: read, spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20,
		},
	}, asRPC+mayQueue, outOfQuota("main", time.Second)))
}

func TestSlowUpstreamIsAwaitedIfThereIsNoBetterChoice(t *testing.T) {
	read, reads := rpcBody(getBalance), rpcBody(getBalance, ethCall)
	fails := func(message string) []mockStep { return inTurn(errorOfCalls(200, "eth_call", -32000, message)) }
	playSituations(t, with(map[string]situation{
		"the first upstream":       {request: read, main: slowSuccess, tried: "main", got: "200 main", seconds: 20},
		"a spare after a failure":  {request: read, main: inTurn(isDown), spare: slowSuccess, tried: "main spare", got: "200 spare", seconds: 20},
		"a spare during an outage": {before: mainOutage, request: read, spare: slowSuccess, tried: "spare", got: "200 spare", seconds: 20},
		"a call beyond the plan":   {request: reads, main: fails("upgrade"), spare: slowSuccess, tried: "main spare", got: "200 main, spare", seconds: 20},
		"but not beside results": {
			request: reads, main: fails("failed"), spare: slowSuccess, tried: "main spare", got: "200 main, main: failed", seconds: 5.625,
		},
		"a sibling account is first": {
			accounts: "main sibling spare", request: reads, main: fails("spent"), sibling: slowSuccess, tried: "main sibling",
			got: "200 main, sibling", seconds: 20,
		},
		"failed logs beside results": {
			request: rpcBody(getBalance, logsTo(5)), main: inTurn(errorOfCalls(200, "Logs", -32000, "failed")), spare: slowSuccess,
			tried: "main spare", got: "200 spare, spare", seconds: 20, // Logs may name a newer block than the balance.
		},
	}, asRPC, nil))
}
