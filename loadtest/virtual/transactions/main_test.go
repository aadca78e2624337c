// Package transactions tests in virtual time that the cache never contradicts a response which has
// shown a transaction as mined, and what that costs.
package transactions

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/timeline"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const ms = time.Millisecond

// A bench is a caller with an upstream, which it reaches through nodes or directly.
type bench struct {
	*e2e.Cluster
	t        *testing.T
	upstream *upstream
	client   *e2e.Client
	urls     []string
	turn     atomic.Int64
}

// direct returns a bench without nodes.
func direct(t *testing.T, blockTime time.Duration) *bench {
	u := newUpstream(t, blockTime)
	return &bench{t: t, upstream: u, client: e2e.NewClient(t), urls: []string{u.url}}
}

// start returns a bench with nodes. The settings are those of "proxy".
func start(t *testing.T, nodes int, blockTime time.Duration, settings ...string) *bench {
	b := direct(t, blockTime)
	b.startNodes(nodes, settings...)
	return b
}

func (b *bench) startNodes(nodes int, settings ...string) {
	b.launch(nodes, fmt.Sprintf("proxy: {cache_size: 1MiB, %s}\nproviders: {api: {preset: alchemy-payg, upstream: %q}}", strings.Join(settings, ", "), b.upstream.url))
}

func (b *bench) launch(nodes int, yaml string) {
	if nodes == 1 {
		b.Cluster = e2e.Start(b.t, 1, yaml)
	} else {
		b.Cluster = e2e.Start(b.t, nodes, yaml, e2e.Controlled)
	}
	b.client, b.urls = b.Client, b.URLs("/api")
}

func onOneAndThree(t *testing.T, name string, test func(t *testing.T, nodes int)) {
	t.Helper()
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, strings.TrimSpace(fmt.Sprintf("%s nodes=%d", name, nodes)), func(t *testing.T) { test(t, nodes) })
	}
}

// A response is what a caller gets.
type response struct {
	e2e.Answer
	took time.Duration
}

func (r response) String() string {
	return fmt.Sprintf("%d %.200s [%s] after %v", r.Status, r.Body, r.Header.Get("Cache-Status"), r.took)
}

// result is that of the last call. It is empty for an error.
func (r response) result() string {
	body := r.Body
	if !strings.HasPrefix(body, "[") {
		body = "[" + body + "]"
	}
	var calls []struct{ Result json.RawMessage }
	if json.Unmarshal([]byte(body), &calls) != nil || len(calls) == 0 {
		return ""
	}
	return string(calls[len(calls)-1].Result)
}

// includes reports whether the result is the transaction's receipt, or a balance from its block on.
func (r response) includes(tx timeline.Transaction) bool {
	height, isBalance := timeline.Height([]byte(r.result()))
	return (isBalance && height >= tx.Block) || strings.Contains(r.result(), tx.Hash())
}

func (b *bench) postAt(node int, body string) response {
	began := time.Now()
	answer := b.client.Send(http.MethodPost, b.urls[node%len(b.urls)], body)
	return response{answer, time.Since(began)}
}

// post takes the nodes in turn.
func (b *bench) post(body string) response { return b.postAt(int(b.turn.Add(1)), body) }

// postAtAll sends a request to all nodes at once, so that none learns from another one's response.
func (b *bench) postAtAll(body string) []response {
	responses := make([]response, len(b.urls))
	e2e.Together(len(b.urls), func(i int) { responses[i] = b.postAt(i, body) })
	return responses
}

// submit sends a transaction that is mined so many blocks later.
func (b *bench) submit(sender string, blocks int64) timeline.Transaction {
	tx := b.upstream.schedule(sender, blocks)
	if r := b.post(send(tx)); !strings.Contains(r.Body, tx.Hash()) {
		b.t.Fatalf("sending: got %v", r)
	}
	return tx
}

// pollUntilMined keeps the null receipt and the balance cached at all nodes, and returns as the block appears.
func (b *bench) pollUntilMined(tx timeline.Transaction) {
	for b.upstream.until(tx) > 100*ms {
		b.postAtAll(receipt(tx))
		b.postAtAll(balance(tx))
		time.Sleep(min(300*ms, b.upstream.until(tx))) // virtual
	}
	time.Sleep(b.upstream.until(tx)) // virtual
}

// awaitReceipt asks ten times a second, as web3.py does.
func (b *bench) awaitReceipt(tx timeline.Transaction) {
	for range 100 {
		if b.post(receipt(tx)).includes(tx) {
			return
		}
		time.Sleep(100 * ms) // virtual
	}
	b.t.Fatalf("nonce %d got no receipt", tx.Nonce)
}

func (b *bench) wantIncluded(tx timeline.Transaction, responses ...response) {
	b.t.Helper()
	for i, r := range responses {
		if !r.includes(tx) {
			b.t.Errorf("response %d: got %v, want block %#x", i, r, tx.Block)
			return
		}
	}
}

func (b *bench) wantUsedNonce(tx timeline.Transaction, r response) {
	b.t.Helper()
	if want := fmt.Sprintf(`"result":"%#x"`, tx.Nonce+1); !strings.Contains(r.Body, want) {
		b.t.Fatalf("got %v, want %s", r, want)
	}
}

func address(i int) string { return fmt.Sprintf("0x%040x", i+1) }

func rpc(method, format string, args ...any) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":[%s]}`, method, fmt.Sprintf(format, args...))
}

func send(tx timeline.Transaction) string { return rpc("eth_sendRawTransaction", "%q", tx.Raw(1)) }

func nonce(sender string) string { return rpc("eth_getTransactionCount", `%q,"latest"`, sender) }

func receipt(tx timeline.Transaction) string {
	return rpc("eth_getTransactionReceipt", "%q", tx.Hash())
}

func balance(tx timeline.Transaction) string { return rpc("eth_getBalance", `%q,"latest"`, tx.Sender) }

func batch(calls ...string) string {
	for i, call := range calls {
		calls[i] = strings.Replace(call, `"id":1`, fmt.Sprintf(`"id":%d`, i+1), 1)
	}
	return "[" + strings.Join(calls, ",") + "]"
}

// reads are the calls whose results a block with the transaction changes.
var reads = map[string]func(timeline.Transaction) string{"receipt": receipt, "balance": balance}
