package transactions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/timeline"
)

// startWithSpare returns a bench whose spare sees each block so much later, and one transaction that is yet to be mined.
func startWithSpare(t *testing.T, nodes int, lag time.Duration) (*bench, timeline.Transaction) {
	b, spare := direct(t, blockTime), newUpstream(t, blockTime)
	const keys = "keys: [{value_env: ALCHEMY_API_KEY}]"
	b.launch(nodes, fmt.Sprintf(`proxy: {cache_size: 1MiB}
plans: {daily: {windows: {day: {limit: 100k, per: day}}}}
providers: {api: {preset: alchemy-free, upstream: %q, order: [default], accounts: {default: {%s}, spare: {plan: daily, upstream: %q, %[2]s}}}}`,
		b.upstream.url, keys, spare.url))
	time.Sleep(lag) // virtual
	tx := b.upstream.schedule(address(0), 2)
	spare.with(func() { spare.lag, spare.line.Transactions = lag, []timeline.Transaction{tx} })
	return b, tx
}

func TestLaggingSpareDeniesNoTransaction(t *testing.T) {
	const lag = 3 * blockTime
	showNonce := func(b *bench, tx timeline.Transaction) { b.wantUsedNonce(tx, b.post(nonce(tx.Sender))) }
	for name, show := range map[string]func(*bench, timeline.Transaction){
		"a first nonce": showNonce,
		"a risen nonce": showNonce,
		"nonce too low": func(b *bench, tx timeline.Transaction) { b.post(send(tx)) },
		"a named block": func(b *bench, tx timeline.Transaction) { showNonce(b, tx); b.post(rpc("eth_blockNumber", "")) },
	} {
		for _, failing := range []string{"*", "eth_getTransactionReceipt"} {
			onOneAndThree(t, name+"/"+failing, func(t *testing.T, nodes int) {
				b, tx := startWithSpare(t, nodes, lag)
				if name != "a first nonce" {
					b.postAtAll(nonce(tx.Sender))
				}
				time.Sleep(b.upstream.until(tx)) // virtual
				show(b, tx)
				b.upstream.with(func() { b.upstream.failing = failing })
				next := timeline.Transaction{Sender: tx.Sender, Nonce: tx.Nonce + 1, Block: tx.Block + 100}
				for _, request := range []string{receipt(tx), batch(send(next), receipt(tx))} {
					for _, r := range b.postAtAll(request) {
						if r.result() != "" && !r.includes(tx) {
							t.Errorf("%s: got %v, want the receipt or an error", request, r)
						}
					}
				}
				for _, r := range b.postAtAll(nonce(tx.Sender)) {
					if name != "nonce too low" && r.result() != "" {
						b.wantUsedNonce(tx, r)
					}
				}
				time.Sleep(lag + time.Minute) // virtual
				b.wantIncluded(tx, b.postAtAll(receipt(tx))...)
			})
		}
	}
}

func TestSpareServesPendingReceiptsOnceTheNonceHasABlock(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b, tx := startWithSpare(t, nodes, 0)
		b.post(nonce(tx.Sender))
		time.Sleep(blockTime) // virtual
		b.post(rpc("eth_blockNumber", ""))
		time.Sleep(200 * ms) // virtual
		b.upstream.with(func() { b.upstream.failing = "*" })
		for _, r := range b.postAtAll(receipt(tx)) {
			if r.result() != "null" {
				t.Errorf("got %v, want the spare's null", r)
			}
		}
	})
}

func TestStaleStateReplacesAnErrorOnlyAtTheKnownHead(t *testing.T) {
	for _, namesNewerBlock := range []bool{false, true} {
		onOneAndThree(t, fmt.Sprint(namesNewerBlock), func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			read := balance(timeline.Transaction{Sender: address(0)})
			b.postAtAll(rpc("eth_blockNumber", ""))
			b.postAtAll(read)
			time.Sleep(10 * time.Second) // virtual
			if namesNewerBlock {
				b.post(rpc("eth_blockNumber", ""))
			}
			b.upstream.with(func() { b.upstream.failing = "eth_getBalance" })
			for _, r := range b.postAtAll(read) {
				if isStale := r.Header.Get("X-Degraded") == "cache"; isStale == namesNewerBlock || (r.Status == 503) != namesNewerBlock {
					t.Errorf("got %v", r)
				}
			}
		})
	}
}

func TestFirstNonceHasABatchReadItsStateWithTheReceipt(t *testing.T) {
	for _, order := range []string{"receipt nonce balance", "nonce receipt balance", "balance receipt nonce"} {
		onOneAndThree(t, order, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			for i := range 3 {
				tx := b.submit(address(i), 2)
				b.pollUntilMined(tx)
				var calls []string
				for name := range strings.FieldsSeq(order) {
					calls = append(calls, map[string]string{"receipt": receipt(tx), "balance": balance(tx), "nonce": nonce(tx.Sender)}[name])
				}
				r := b.post(batch(calls...))
				b.wantUsedNonce(tx, r)
				if mined := b.upstream.bodyFor(balance(tx)); !strings.Contains(r.Body, tx.Hash()) || !strings.Contains(r.Body, (response{Answer: e2e.Answer{Body: mined}}).result()) {
					t.Errorf("got %s, want the receipt and %s", r.Body, mined)
				}
			}
		})
	}
}
