package transactions

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/timeline"
)

// Each batch here has cached results, and no uncached call that is expected to name a new block.

var (
	latestBlock   = rpc("eth_getBlockByNumber", `"latest",false`)
	uncachedState = balance(timeline.Transaction{Sender: address(1)})
)

func blockAt(number int64) string { return rpc("eth_getBlockByNumber", `"%#x",false`, number) }

// block reads the last result as a block.
func (r response) block() (header struct{ Number, Hash string }) {
	json.Unmarshal([]byte(r.result()), &header)
	return header
}

// startWithResponses returns a bench with one node. The upstream's response bodies come from respond.
func startWithResponses(t *testing.T, respond func(u *upstream, request string) string) *bench {
	b := direct(t, blockTime)
	server := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		body := respond(b.upstream, string(request))
		time.Sleep(latency) // virtual
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, body)
	}))
	b.Cluster = e2e.Start(t, 1, fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {preset: alchemy-payg, upstream: %q}}", server.URL))
	b.client, b.urls = b.Client, b.URLs("/api")
	return b
}

// cacheHeadBeforeTransaction caches the latest block at node 0, just before a transaction is mined.
func (b *bench) cacheHeadBeforeTransaction() timeline.Transaction {
	b.postAtAll(nonce(address(0)))
	tx := b.submit(address(0), 2)
	time.Sleep(b.upstream.until(tx) - 200*ms) // virtual
	b.postAt(0, latestBlock)
	return tx
}

func (b *bench) wantBlock(number int64, r response) {
	b.t.Helper()
	if r.block().Number != fmt.Sprintf("%#x", number) {
		b.t.Errorf("got block %q, want %#x: %v", r.block().Number, number, r)
	}
}

// A transaction is mined after the upstream has read the batch, and another caller sees its nonce.
func TestBatchIgnoresALaterTransaction(t *testing.T) {
	for name, read := range reads {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			tx := b.cacheHeadBeforeTransaction()
			b.postAt(0, read(tx))
			request := batch(uncachedState, read(tx), blockAt(tx.Block-2), latestBlock)
			want := b.upstream.bodyFor(request)
			if r := b.postBesideNonce(tx, request); r.Body != want {
				t.Errorf("got %s\nwant %s", r.Body, want)
			}
		})
	}
}

// The other caller sees the nonce first, so it is no news when the batch's response arrives.
func TestBatchAgreesWithAKnownNonce(t *testing.T) {
	for name, proof := range map[string]func(timeline.Transaction) string{
		"nonce": func(tx timeline.Transaction) string { return nonce(tx.Sender) }, "nonce too low": send,
	} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			tx := b.cacheHeadBeforeTransaction()
			time.Sleep(b.upstream.until(tx)) // virtual
			b.wantBlock(tx.Block, b.postBesideNonce(tx, batch(proof(tx), blockAt(tx.Block-2), latestBlock)))
		})
	}
}

// postBesideNonce sends a slow request. Another caller reads the sender's nonce 200 ms later.
func (b *bench) postBesideNonce(tx timeline.Transaction, request string) response {
	b.upstream.with(func() { b.upstream.delay = 500 * ms })
	var other sync.WaitGroup
	defer other.Wait()
	other.Go(func() {
		time.Sleep(200 * ms) // virtual
		b.upstream.with(func() { b.upstream.delay = 0 })
		b.postAt(1, nonce(tx.Sender))
	})
	return b.postAt(0, request)
}

func TestNonceEndsCachedHeadOfItsBatch(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := start(t, nodes, blockTime)
		tx := b.cacheHeadBeforeTransaction()
		time.Sleep(b.upstream.until(tx)) // virtual
		r := b.postAt(0, batch(uncachedState, nonce(tx.Sender), latestBlock))
		b.wantUsedNonce(tx, r)
		b.wantBlock(tx.Block, r)
	})
}

// The upstream returns its latest block in place of the requested one.
func TestHigherBlockEndsCachedHeadOfItsBatch(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startWithResponses(t, func(u *upstream, request string) string {
			body := u.bodyFor(strings.Replace(request, `["0x1",`, `["latest",`, 1))
			return body
		})
		tx := b.cacheHeadBeforeTransaction()
		time.Sleep(b.upstream.until(tx)) // virtual
		var other sync.WaitGroup
		defer other.Wait()
		other.Go(func() { b.post(blockAt(tx.Block)) }) // The node trusts only this response.
		time.Sleep(latency / 2)                        // virtual
		b.wantBlock(tx.Block, b.post(batch(uncachedState, blockAt(1), latestBlock)))
	})
}

func TestReorgEndsCachedHeadOfABatch(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		reorg := strings.NewReplacer()
		b := startWithResponses(t, func(u *upstream, request string) string {
			body := u.bodyFor(request)
			u.with(func() { body = reorg.Replace(body) })
			return body
		})
		head, newHash := b.post(latestBlock).block(), "0x"+strings.Repeat("ab", 32)
		b.upstream.with(func() { reorg = strings.NewReplacer(head.Hash, newHash) })
		r := b.post(batch(uncachedState, rpc("eth_getBlockByNumber", "%q,true", head.Number), latestBlock))
		if r.block().Hash != newHash {
			t.Errorf("got hash %q, want %s: %v", r.block().Hash, newHash, r)
		}
	})
}

// Another caller sees the reorg before the retry, so it is no news when the retry's response arrives.
func TestReorgBeforeRetryEndsCachedBlockOfABatch(t *testing.T) {
	for _, name := range []string{"latest", "numbered"} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			reorg := strings.NewReplacer()
			var firstAttempt sync.Once
			var b *bench
			b = startWithResponses(t, func(u *upstream, request string) string {
				if strings.HasPrefix(request, "[") {
					firstAttempt.Do(func() {
						b.post(rpc("eth_getBlockByNumber", `"latest",true`))
						panic(http.ErrAbortHandler) // This closes the connection.
					})
				}
				body := u.bodyFor(request)
				u.with(func() { body = reorg.Replace(body) })
				return body
			})
			head, newHash := b.post(latestBlock).block(), "0x"+strings.Repeat("ab", 32)
			cached := rpc("eth_getBlockByNumber", "%q,false", head.Number)
			if name == "latest" {
				cached = latestBlock
			}
			b.post(cached)
			b.upstream.with(func() { reorg = strings.NewReplacer(head.Hash, newHash) })
			r := b.post(batch(uncachedState, rpc("eth_getBlockByNumber", "%q,true", head.Number), cached))
			if r.block().Hash != newHash {
				t.Errorf("got hash %q, want %s: %v", r.block().Hash, newHash, r)
			}
		})
	}
}
