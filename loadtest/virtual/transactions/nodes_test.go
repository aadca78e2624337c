package transactions

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/timeline"
)

func TestProofOfABlockReachesADistantNodeFirst(t *testing.T) {
	for name, proof := range map[string]func(timeline.Transaction) string{
		"receipt":       receipt,
		"nonce":         func(tx timeline.Transaction) string { return nonce(tx.Sender) },
		"nonce too low": send,
		"batch":         func(tx timeline.Transaction) string { return batch(rpc("eth_chainId", ""), receipt(tx)) },
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 3, time.Second)
			b.Link(2).Delay(5 * ms) // The round trip is within shared_cache_wait.
			b.postAtAll(nonce(address(0)))
			for i := range 6 {
				tx := b.upstream.schedule(address(0), 1)
				b.postAtAll(balance(tx))
				time.Sleep(b.upstream.until(tx)) // virtual
				b.postAt(i%2, proof(tx))
				b.wantIncluded(tx, b.postAt(2, balance(tx)))
			}
		})
	}
}

func TestUnreachableNodeDelaysOnlyAProofAndBriefly(t *testing.T) {
	const wait, travel = 200 * ms, 10 * ms
	for name, fault := range map[string]func(*bench){
		"frozen":  func(b *bench) { b.NodeHost(2).Stall() },
		"silent":  func(b *bench) { b.Link(2).Hold() },
		"cut off": func(b *bench) { b.Link(2).Cut() },
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 3, blockTime, "shared_cache_wait: "+wait.String())
			b.postAtAll(nonce(address(0)))
			tx := b.submit(address(0), 1)
			b.postAtAll(balance(tx))
			time.Sleep(b.upstream.until(tx)) // virtual
			fault(b)
			defer b.Heal()
			defer b.NodeHost(2).Resume()
			within := func(limit time.Duration, request string) response {
				r := b.postAt(0, request)
				if r.result() == "" || r.took > limit {
					t.Errorf("%s: got %v, want a result within %v", request, r, limit)
				}
				return r
			}
			b.wantIncluded(tx, within(latency+wait+travel, receipt(tx)))
			b.wantUsedNonce(tx, within(latency+wait+travel, nonce(tx.Sender)))
			older, pending := timeline.Transaction{Block: tx.Block - 1}, timeline.Transaction{Block: tx.Block + 1}
			for _, request := range []string{nonce(tx.Sender), receipt(tx), receipt(older), receipt(pending), balance(tx), rpc("eth_blockNumber", "")} {
				within(latency+travel, request)
			}
		})
	}
}
