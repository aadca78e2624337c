// Package spares tests in virtual time what callers notice of a spare that lags, lacks methods or
// has an expired key, and how callers fare that give up.
package spares

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const (
	keys = "keys: [{value_env: ALCHEMY_API_KEY}]"
	// common turns the cache on, and has the plans for spares.
	common = `proxy: {cache_size: 1MiB}
plans:
  daily: {windows: {day: {limit: 100k, per: day}}}
  ten-a-second: {windows: {second: {limit: 10, per: 1s, shape: bucket}}}
`
)

// A bench is a provider "api" with two upstreams. Its nodes take requests in turn.
type bench struct {
	*e2e.Cluster
	t            *testing.T
	first, spare *upstream
	nodes        int
	turn         atomic.Int64
}

// run runs a subtest on so many nodes. The test starts them.
func run(t *testing.T, name string, nodes int, test func(t *testing.T, b *bench)) {
	t.Helper()
	e2e.RunVirtual(t, strings.TrimSpace(fmt.Sprintf("%s nodes=%d", name, nodes)), func(t *testing.T) {
		test(t, &bench{t: t, first: newUpstream(t), spare: newUpstream(t), nodes: nodes})
	})
}

func onOneAndThree(t *testing.T, name string, test func(t *testing.T, b *bench)) {
	t.Helper()
	run(t, name, 1, test)
	run(t, name, 3, test)
}

func (b *bench) launch(yaml string) {
	if b.nodes == 1 {
		b.Cluster = e2e.Start(b.t, 1, common+yaml)
		return
	}
	b.Cluster = e2e.Start(b.t, b.nodes, common+yaml, e2e.Controlled)
}

// startWith gives the provider these settings, and these accounts after its first one.
func (b *bench) startWith(settings string, accounts ...string) {
	b.launch(fmt.Sprintf("providers: {api: {%s, upstream: %q, order: [default], accounts: {default: {%s}, %s}}}",
		settings, b.first.url, keys, strings.Join(accounts, ", ")))
}

// start gives the provider these settings and the spare.
func (b *bench) start(settings string) { b.startWith(settings, account("spare", "daily", b.spare)) }

func account(name, plan string, u *upstream) string {
	return fmt.Sprintf("%s: {plan: %s, upstream: %q, %s}", name, plan, u.url, keys)
}

func (b *bench) setBlockTime(d time.Duration) { b.first.blockTime, b.spare.blockTime = d, d }

// A response is what a caller gets.
type response struct {
	e2e.Answer
	took time.Duration
}

func (r response) String() string { return fmt.Sprintf("%d %.300s after %v", r.Status, r.Body, r.took) }

// results has the result of each call, which is nil for an error.
func (r response) results() []json.RawMessage {
	calls := make([]struct{ Result json.RawMessage }, 1)
	if strings.HasPrefix(r.Body, "[") {
		json.Unmarshal([]byte(r.Body), &calls)
	} else {
		json.Unmarshal([]byte(r.Body), &calls[0])
	}
	var results []json.RawMessage
	for _, c := range calls {
		results = append(results, c.Result)
	}
	return results
}

func (r response) isServed() bool { return r.Status == 200 && !strings.Contains(r.Body, `"error"`) }

func (r response) logs() int { return strings.Count(r.Body, "logIndex") }

// send makes a GET, or a POST if there is a body.
func (b *bench) send(path, body string) response {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	began := time.Now()
	answer := b.Client.Send(method, b.URL(int(b.turn.Add(1)-1)%b.nodes)+path, body)
	return response{answer, time.Since(began)}
}

func (b *bench) post(body string) response { return b.send("/api", body) }

// postAndRepeat is a caller that repeats a request after a status of 500 or more.
func (b *bench) postAndRepeat(body string) response {
	r := b.post(body)
	for repeats := 0; r.Status >= 500 && repeats < 3; repeats++ {
		time.Sleep(time.Second) // virtual
		r = b.post(body)
	}
	return r
}

// head requests the newest block's number.
func (b *bench) head() int64 {
	r := b.post(rpc(blockNumber, ""))
	if !r.isServed() {
		b.t.Errorf("the head: got %v", r)
	}
	return number(string(r.results()[0]))
}

// spendMonth lets the first upstream tell a node that its month is spent.
func (b *bench) spendMonth() {
	b.first.fail(monthSpent)
	b.wantServed(b.post(rpc("eth_gasPrice", "")))
}

func (b *bench) wantServed(responses ...response) {
	b.t.Helper()
	if failed := unserved(responses); len(failed) > 0 {
		b.t.Errorf("%d of %d were not served, the first with %v", len(failed), len(responses), failed[0])
	}
}

func (b *bench) wantWithin(limit time.Duration, responses ...response) {
	b.t.Helper()
	for i, r := range responses {
		if r.took > limit {
			b.t.Errorf("request %d: got %v, want it within %v", i, r, limit)
			return
		}
	}
}

func unserved(responses []response) (failed []response) {
	for _, r := range responses {
		if !r.isServed() {
			failed = append(failed, r)
		}
	}
	return failed
}

// every begins n requests at an interval, and waits for all of them.
func every(interval time.Duration, n int, request func(i int) response) []response {
	responses := make([]response, n)
	e2e.Together(n, func(i int) {
		time.Sleep(time.Duration(i) * interval) // virtual
		responses[i] = request(i)
	})
	return responses
}

func atOnce(n int, request func(i int) response) []response { return every(0, n, request) }

func rpc(method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":[%s]}`, method, params)
}

// about is a call about the i-th address or transaction.
func about(method string, i int) string {
	switch method {
	case getBalance:
		return rpc(method, fmt.Sprintf(`"0x%040x","latest"`, i+1))
	case getReceipt:
		return rpc(method, fmt.Sprintf(`"0x%064x"`, i+1))
	}
	return rpc(method, fmt.Sprintf(`"0x%040x"`, i+1))
}

// logsUpTo is a call for the logs of the i-th address in so many blocks.
func logsUpTo(last, blocks int64, i int) string {
	return rpc(getLogs, fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":"%#x"}`, i+1, last-blocks+1, last))
}

func batch(calls ...string) string {
	numbered := make([]string, len(calls))
	for i, c := range calls {
		numbered[i] = strings.Replace(c, `"id":1`, fmt.Sprintf(`"id":%d`, i+1), 1)
	}
	return "[" + strings.Join(numbered, ",") + "]"
}
