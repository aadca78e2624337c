package cluster

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

const (
	serverError = `"error":{"code":-32001,"message":"Unable to complete request at this time."}`
	getBalance  = "eth_getBalance"
	getLogs     = "eth_getLogs"
	transact    = "eth_sendRawTransaction"
)

func standalone(t *testing.T, name string, test func(t *testing.T, launch func(yaml string) *e2e.Cluster)) {
	e2e.RunVirtual(t, name, func(t *testing.T) {
		test(t, func(yaml string) *e2e.Cluster { return e2e.Start(t, 1, yaml) })
	})
}

// outcomes lists the result or the error code of each call in a response.
func outcomes(body string) string {
	var all []string
	for _, match := range regexp.MustCompile(`"result":"(\w+)"|"code":(-?\d+)`).FindAllStringSubmatch(body, -1) {
		all = append(all, match[1]+match[2])
	}
	return strings.Join(all, " ")
}

// batchOf has one call for each method, with parameters that differ by round.
func batchOf(round int, methods ...string) string {
	var calls []string
	for i, method := range methods {
		calls = append(calls, rpcCall(i, method, fmt.Sprintf(`"%#x","0x1"`, 100*round+i)))
	}
	return "[" + strings.Join(calls, ",") + "]"
}

func TestFailedReadsGoToSpare(t *testing.T) {
	failure := func(code int, message string) string {
		return fmt.Sprintf(`"error":{"code":%d,"message":%q}`, code, message)
	}
	for _, row := range []struct {
		name, failure string
		status        int
		wholeBatch    bool
		stays         bool
	}{
		{name: "server error with 500", failure: serverError, status: 500},
		{name: "server error with 503", failure: serverError, status: 503},
		{name: "server error for a whole batch", failure: serverError, status: 500, wholeBatch: true},
		{name: "throttle", failure: failure(429, "slow down"), status: 429},
		{name: "spent month", failure: failure(429, "Monthly capacity limit exceeded."), status: 429},
		{name: "refused key", failure: failure(-32600, "Must be authenticated!"), status: 401},
		{name: "paid method", failure: failure(-32600, "it is not available on the Free tier - upgrade"), status: 400},
		{name: "401 without a signal", failure: failure(-1, "no"), status: 401, wholeBatch: true},
		{name: "402 without a signal", failure: failure(-1, "no"), status: 402, wholeBatch: true},
		{name: "502 without a signal", failure: failure(-1, "no"), status: 502, wholeBatch: true},
		{name: "403 without a signal", failure: failure(-1, "no"), status: 403, wholeBatch: true, stays: true},
		{name: "revert", failure: failure(3, "execution reverted: Unable to complete request"), status: 200, stays: true},
		{name: "the same code with another meaning", failure: failure(-32001, "Block 1 cleaned up"), status: 200, stays: true},
	} {
		for shape, request := range map[string]string{
			"alone":         strings.Trim(batchOf(1, getBalance), "[]"),
			"batch":         batchOf(1, getBalance),
			"after a read":  batchOf(1, "eth_getCode", getBalance),
			"after a write": batchOf(1, transact, getBalance),
			"after a poll":  batchOf(1, "eth_getFilterChanges", getBalance),
		} {
			standalone(t, row.name+"/"+shape, func(t *testing.T, launch func(string) *e2e.Cluster) {
				first, spare := newRPCNode("first"), newRPCNode("spare")
				first.errors = map[string]string{getBalance: row.failure}
				first.errorStatus, first.failsBatch = row.status, row.wholeBatch
				c := launch(strings.Replace(spareConfig(t, first, spare, 1000), "    order:", "    retry: {times: 0}\n    order:", 1))
				_, body := postCalls(t, c, 0, request)
				// The caller must get a status after which it repeats the write.
				keepsStatus := row.wholeBatch && row.status >= 500 && (shape == "after a write" || shape == "after a poll")
				if moved := strings.HasSuffix(outcomes(body), "spare"); moved == (row.stays || keepsStatus) {
					t.Errorf("got %s; the spare got %v", body, spare.calls)
				}
				if first.count(getBalance) != 1 || spare.count(getBalance) > 1 || spare.count(transact)+spare.count("eth_getFilterChanges") != 0 {
					t.Errorf("the first upstream got %v, and the spare %v", first.calls, spare.calls)
				}
			})
		}
	}
}

func TestServerErrorGoesOnceToEachUpstream(t *testing.T) {
	standalone(t, "both fail", func(t *testing.T, launch func(string) *e2e.Cluster) {
		first, spare := newRPCNode("first"), newRPCNode("spare")
		first.errors = map[string]string{getBalance: serverError, transact: serverError}
		spare.errors = first.errors
		c := launch(spareConfig(t, first, spare, 1000))
		for round, methods := range [][]string{{"eth_getCode", getBalance}, {getBalance}, {transact, getBalance}} {
			_, body := postCalls(t, c, 0, batchOf(round, methods...))
			if !strings.HasSuffix(outcomes(body), "-32001") || spare.count(getBalance) != round+1 || spare.count(transact) != 0 {
				t.Errorf("%v: got %s; the spare got %v", methods, body, spare.calls)
			}
		}
	})
}

// The spare may name a newer block than the one from which the first upstream has read the state.
func TestNewestStateFailsOverWithTheHead(t *testing.T) {
	for block, want := range map[string]string{"latest": "spare", "0x1": "first"} {
		standalone(t, block, func(t *testing.T, launch func(string) *e2e.Cluster) {
			first, spare := newRPCNode("first"), newRPCNode("spare")
			first.errors = map[string]string{"eth_blockNumber": serverError}
			spare.height = func() int64 { return 1000 }
			c := launch(spareConfig(t, first, spare, 1000))
			batch := "[" + rpcCall(1, "eth_blockNumber", "") + "," + rpcCall(2, getBalance, `"0xa","`+block+`"`) + "]"
			_, body := postCalls(t, c, 0, batch)
			if outcomes(body) != "0x3e8 "+want {
				t.Errorf("got %s, want the balance from %s", body, want)
			}
		})
	}
}

func TestFailingBatchesAreListedAndServedStale(t *testing.T) {
	for _, preset := range []string{"alchemy", "alchemy\n    jsonrpc: {chain: none}", "alchemy-free"} {
		standalone(t, preset, func(t *testing.T, launch func(string) *e2e.Cluster) {
			first := newRPCNode("first")
			c := launch(strings.Replace(spareConfig(t, first, nil, 0), "alchemy-free", preset, 1))
			stored := "[" + rpcCall(1, getBalance, `"0xa","latest"`) + "]"
			postCalls(t, c, 0, stored)
			time.Sleep(5 * time.Second) // virtual
			first.mu.Lock()
			first.errors = map[string]string{getBalance: serverError}
			first.mu.Unlock()
			if _, body := postCalls(t, c, 0, stored); outcomes(body) != "first" || first.count(getBalance) != 2 {
				t.Errorf("got %s after %v, want the stale result without a retry", body, first.calls)
			}
			for round := range 20 {
				postCalls(t, c, 0, batchOf(round, getBalance, getBalance, "eth_getCode"))
				time.Sleep(time.Second) // virtual
			}
			listed := c.Nodes[0].Status().Attention
			if !slices.ContainsFunc(listed, func(a status.Attention) bool { return a.Cause == "provider_error" }) {
				t.Errorf("the status lists %+v", listed)
			}
		})
	}
}

func TestLaggingSpareLosesNoLogs(t *testing.T) {
	for code, failure := range map[string]string{"-32600": rangeError, "-32001": serverError} {
		standaloneAndOnThree(t, code, func(t *testing.T, launch func(string) *e2e.Cluster) {
			first, spare := newRPCNode("first"), newRPCNode("spare")
			first.errors = map[string]string{getLogs: failure}
			var height atomic.Int64
			height.Store(998)
			spare.height = height.Load
			c := launch(strings.Replace(spareConfig(t, first, spare, 100000), "    order:", "    retry: {times: 0}\n    order:", 1))
			from := 0
			logsTo := func(end string) string {
				from++
				return rpcCall(from, getLogs, fmt.Sprintf(`{"fromBlock":"%#x","toBlock":%q}`, from, end))
			}
			want := func(request, outcome string, polls int) {
				t.Helper()
				postCalls(t, c, 0, batchOf(from, "eth_getCode")) // It keeps the upstream's breaker closed.
				_, body := postCalls(t, c, 0, request)
				if outcomes(body) != outcome || spare.count("eth_getBlockByNumber") > polls {
					t.Errorf("%s: got %s and %v, want %s and at most %d polls", request, body, spare.calls, outcome, polls)
				}
			}
			refusal := code
			if failure == rangeError { // That error looks permanent, so the node sends its own.
				refusal = ""
			}
			want(logsTo("latest"), refusal, 11) // A read waits 4 s for its block, with two polls a second.
			want(logsTo("0x3e8"), refusal, 20)
			want(logsTo("0x3e7"), refusal, 29)
			want(logsTo("0x3e6"), "spare", 29)
			want("["+logsTo("0x3e6")+","+logsTo("0x3e8")+"]", code+" "+code, 38)
			time.Sleep(time.Second) // virtual
			height.Store(1000)
			want(logsTo("0x3e8"), "spare", 40)
		})
	}
}

func TestLaggingSpareLeavesTheRefusalOfABatch(t *testing.T) {
	standalone(t, "the first account is spent", func(t *testing.T, launch func(string) *e2e.Cluster) {
		first, spare := newRPCNode("first"), newRPCNode("spare")
		first.errors = map[string]string{getBalance: `"error":{"code":429,"message":"Monthly capacity limit exceeded."}`}
		spare.height = func() int64 { return 998 }
		c := launch(spareConfig(t, first, spare, 1000))
		postCalls(t, c, 0, rpcCall(1, "eth_blockNumber", ""))
		postCalls(t, c, 0, batchOf(1, getBalance))
		code, body := postCalls(t, c, 0, "["+rpcCall(1, getLogs, `{"fromBlock":"0x1","toBlock":"0x3e8"}`)+","+rpcCall(2, getBalance, `"0xa","0x1"`)+"]")
		if code != 429 || spare.count(getLogs) != 0 {
			t.Errorf("got %s; the spare got %v", body, spare.calls)
		}
	})
}

func TestPlainTextRefusalsOfAlchemy(t *testing.T) {
	for code, text := range map[int]string{401: "Must be authenticated!", 429: "Monthly capacity limit exceeded."} {
		standalone(t, text, func(t *testing.T, launch func(string) *e2e.Cluster) {
			var refused atomic.Int64
			refusing := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				refused.Add(1)
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(code)
				io.WriteString(w, text)
			}))
			c := launch(fmt.Sprintf(`providers: {rpc: {preset: alchemy-free, upstream: %q, accounts: {
  a: {keys: [{value_env: ALCHEMY_API_KEY}]}, b: {upstream: %q, keys: [{value_env: ZERION_API_KEY}]}}}}`,
				refusing.URL, e2e.NewServer(t, newRPCNode("spare")).URL))
			for round := range 10 {
				request, _ := http.NewRequest(http.MethodGet, fmt.Sprint(c.URL(0), "/rpc/nft/v3/getNFTsForOwner?owner=", round), nil)
				response, err := c.Client.Do(request)
				if err != nil || response.StatusCode != 200 {
					t.Fatalf("got %v, %v", response, err)
				}
				response.Body.Close()
				time.Sleep(400 * time.Millisecond) // virtual
			}
			if refused.Load() != 1 { // A throttle would have ended after a second.
				t.Errorf("the first account got %d requests, want 1", refused.Load())
			}
		})
	}
}

func TestLightTrafficPaysLittleForHeadPolls(t *testing.T) {
	standalone(t, "a request every 15 s", func(t *testing.T, launch func(string) *e2e.Cluster) {
		const requests = 80
		first, spare := newRPCNode("first"), newRPCNode("spare")
		start := time.Now()
		spare.height = func() int64 { return 1000 + int64(time.Since(start)/(15*time.Second)) }
		first.height = func() int64 { return min(spare.height(), 1000+requests) }
		first.madeAt = func(height int64) time.Time { return start.Add(time.Duration(height-1000) * 15 * time.Second) }
		spare.madeAt = first.madeAt
		c := launch(spareConfig(t, first, spare, 1000))
		read := func(times int) (body string) {
			for range times {
				_, body = postCalls(t, c, 0, rpcCall(1, getBalance, fmt.Sprintf(`"%#x","latest"`, spare.height())))
				time.Sleep(15 * time.Second) // virtual
			}
			return outcomes(body)
		}
		read(requests)
		if polls := first.count("eth_blockNumber") + spare.count("eth_blockNumber") + spare.count("eth_getBlockByNumber"); polls > requests/10 {
			t.Errorf("%d polls for %d requests", polls, requests)
		}
		if from := read(40); from != "spare" {
			t.Errorf("ten minutes after the stall, the result is from %s", from)
		}
	})
}
