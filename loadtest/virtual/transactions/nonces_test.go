package transactions

import (
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/timeline"
)

// blockTime is longer than the interval of polls, so null receipts are reused.
const blockTime = 3 * time.Second

// eachMined sends three transactions of a sender whose nonce all nodes have seen. It calls check as
// each is mined, while the cache has the results of the previous block.
func (b *bench) eachMined(check func(tx timeline.Transaction)) {
	b.postAtAll(nonce(address(0)))
	for range 3 {
		tx := b.submit(address(0), 2)
		b.pollUntilMined(tx)
		check(tx)
	}
}

func TestHigherNonceEndsOlderResults(t *testing.T) {
	for name, read := range reads {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			b.eachMined(func(tx timeline.Transaction) {
				b.wantUsedNonce(tx, b.post(nonce(tx.Sender)))
				b.wantIncluded(tx, b.postAtAll(read(tx))...)
			})
		})
	}
}

func TestNonceTooLowEndsOlderResults(t *testing.T) {
	geth := refusal{200, -32000, "nonce too low: next nonce 8, tx nonce 7"}
	for name, c := range map[string]struct {
		refusal
		inBatch bool
		nodes   int
		read    string
	}{
		"go-ethereum":               {geth, false, 1, "receipt"},
		"go-ethereum, balance":      {geth, false, 1, "balance"},
		"three nodes":               {geth, false, 3, "receipt"},
		"three nodes, balance":      {geth, false, 3, "balance"},
		"in a batch":                {geth, true, 1, "receipt"},
		"in a batch on three nodes": {geth, true, 3, "balance"},
		"status 400":                {refusal{400, -32000, "nonce too low"}, false, 1, "receipt"},
		"status 400 on three nodes": {refusal{400, -32000, "nonce too low"}, false, 3, "balance"},
		"Besu":                      {refusal{200, -32001, "Nonce too low"}, false, 1, "receipt"},
		"Nethermind":                {refusal{200, -32010, "OldNonce, Current nonce: 8, nonce of rejected tx: 7"}, false, 1, "receipt"},
		"OpenEthereum":              {refusal{200, -32010, "Transaction nonce is too low. Try incrementing the nonce."}, false, 1, "receipt"},
		"Anvil":                     {refusal{200, -32003, "nonce too low"}, false, 1, "receipt"},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, c.nodes, blockTime)
			b.upstream.with(func() { b.upstream.refusal = c.refusal })
			b.eachMined(func(tx timeline.Transaction) {
				request := send(tx)
				if c.inBatch {
					request = batch(rpc("eth_chainId", ""), request)
				}
				if r := b.post(request); !strings.Contains(r.Body, c.message) {
					t.Fatalf("got %v, want %q", r, c.message)
				}
				b.wantIncluded(tx, b.postAtAll(reads[c.read](tx))...)
			})
		})
	}
}

func TestFirstNonceEndsNullReceipts(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := start(t, nodes, blockTime)
		for i := range 3 {
			tx := b.submit(address(i), 2)
			b.pollUntilMined(tx)
			b.wantUsedNonce(tx, b.postAt(i, nonce(tx.Sender)))
			b.wantIncluded(tx, b.postAtAll(receipt(tx))...)
		}
	})
}

func TestNonceIsComparedWithThatOfAnotherNode(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 3, blockTime)
		for i := range 3 {
			b.postAt(i, nonce(address(i)))
			tx := b.submit(address(i), 2)
			b.pollUntilMined(tx)
			b.wantUsedNonce(tx, b.postAt(i+1, nonce(tx.Sender)))
			b.wantIncluded(tx, b.postAtAll(balance(tx))...)
		}
	})
}

func TestBatchAgreesWithItsNonce(t *testing.T) {
	for name, read := range reads {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			b.eachMined(func(tx timeline.Transaction) {
				r := b.post(batch(nonce(tx.Sender), read(tx)))
				b.wantUsedNonce(tx, r)
				b.wantIncluded(tx, r)
			})
		})
	}
}

func TestRequestAfterANonceJoinsNoEarlierOne(t *testing.T) {
	for name, c := range map[string]struct {
		read    string
		isFirst bool
	}{"receipt": {"receipt", false}, "balance": {"balance", false}, "receipt after a first nonce": {"receipt", true}} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			if !c.isFirst {
				b.postAtAll(nonce(address(0)))
			}
			tx := b.submit(address(0), 2)
			request := reads[c.read](tx)
			time.Sleep(b.upstream.until(tx) - 100*ms) // virtual
			b.upstream.with(func() { b.upstream.delay = 500 * ms })
			var earlier sync.WaitGroup
			defer earlier.Wait()
			earlier.Go(func() { b.postAtAll(request) })
			time.Sleep(100 * ms) // virtual
			b.upstream.with(func() { b.upstream.delay = 0 })
			b.wantUsedNonce(tx, b.post(nonce(tx.Sender)))
			b.wantIncluded(tx, b.postAtAll(request)...)
			earlier.Wait() // The late response must not be stored either.
			b.wantIncluded(tx, b.postAtAll(request)...)
		})
	}
}

func TestResultsBeforeANonceReplaceNoError(t *testing.T) {
	for name, read := range reads {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, blockTime)
			b.postAtAll(nonce(address(0)))
			tx := b.submit(address(0), 2)
			b.pollUntilMined(tx)
			b.upstream.with(func() { b.upstream.onlyNonces = true })
			b.wantUsedNonce(tx, b.post(nonce(tx.Sender)))
			for _, r := range b.postAtAll(read(tx)) {
				if r.Status != 503 {
					t.Errorf("got %v, want the upstream's error", r)
				}
			}
		})
	}
}
