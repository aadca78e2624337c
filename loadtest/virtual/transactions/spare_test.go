package transactions

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/timeline"
)

// startWithSpare returns a bench whose spare sees each block so much later, and one transaction that is yet to be mined.
func startWithSpare(t *testing.T, nodes int, lag time.Duration) (*bench, timeline.Transaction) {
	b, spare := startPair(t, nodes, blockTime, "preset: alchemy-free")
	time.Sleep(lag) // virtual
	tx := b.upstream.schedule(address(0), 2)
	spare.with(func() { spare.lag, spare.line.Transactions = lag, []timeline.Transaction{tx} })
	return b, tx
}

// startPair returns a bench with a level spare. The settings are those of the provider.
func startPair(t *testing.T, nodes int, blockTime time.Duration, settings string) (*bench, *upstream) {
	b, spare := direct(t, blockTime), newUpstream(t, blockTime)
	const keys = "keys: [{value_env: ALCHEMY_API_KEY}]"
	b.launch(nodes, fmt.Sprintf(`proxy: {cache_size: 1MiB}
plans: {daily: {windows: {day: {limit: 100k, per: day}}}}
providers: {api: {%[4]s, upstream: %[1]q, order: [default], accounts: {default: {%s}, spare: {plan: daily, upstream: %q, %[2]s}}}}`,
		b.upstream.url, keys, spare.url, settings))
	return b, spare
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
				for _, r := range slices.Concat(b.postAtAll(pendingNonce(tx.Sender)), b.postAtAll(nonce(tx.Sender))) {
					if name != "nonce too low" && r.result() != "" {
						b.wantUsedNonce(tx, r)
					}
				}
				time.Sleep(lag + time.Minute) // virtual
				if failing != "*" {           // The spare still lacks the newest blocks of the upstream that serves.
					b.upstream.with(func() { b.upstream.failing = "" })
					time.Sleep(time.Minute) // virtual; the route's breaker closes
				}
				b.wantIncluded(tx, b.postAtAll(receipt(tx))...)
			})
		}
	}
}

func pendingNonce(sender string) string {
	return strings.Replace(nonce(sender), "latest", "pending", 1)
}

func TestLaggingSpareGivesNoUsedNonceForSigning(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b, tx := startWithSpare(t, nodes, 3*blockTime)
		b.postAtAll(nonce(tx.Sender))
		time.Sleep(b.upstream.until(tx)) // virtual
		b.wantUsedNonce(tx, b.post(nonce(tx.Sender)))
		b.upstream.with(func() { b.upstream.failing = "*" })
		for _, r := range b.postAtAll(pendingNonce(tx.Sender)) {
			if r.Status != 503 {
				t.Errorf("got %v, want the first upstream's error", r)
			}
		}
	})
}

// The first upstream reports no head after the nonces.
func TestLevelSpareServesAWalletAfterANonce(t *testing.T) {
	for _, blockTime := range []time.Duration{250 * ms, 2 * time.Second, 3 * time.Second} {
		for _, failing := range []string{"*", "eth_getTransactionReceipt"} {
			onOneAndThree(t, fmt.Sprint(blockTime, failing), func(t *testing.T, nodes int) {
				b, spare := startPair(t, nodes, blockTime, "preset: alchemy-free")
				time.Sleep(time.Minute) // virtual
				b.post(nonce(address(0)))
				b.upstream.with(func() { b.upstream.failing = failing })
				for i := 1; i < 8; i++ {
					b.post(nonce(address(i)))
					tx := spare.schedule(address(i), 1000)
					for _, r := range b.postAtAll(receipt(tx)) {
						if r.result() != "null" {
							t.Errorf("poll %d: got %v, want the spare's null", i, r)
						}
					}
				}
			})
		}
	}
}

func TestLevelSpareTakesATransactionBesideAReceipt(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b, spare := startPair(t, nodes, blockTime, "preset: alchemy-free")
		b.postAtAll(rpc("eth_blockNumber", ""))
		time.Sleep(time.Second) // virtual
		b.post(nonce(address(0)))
		time.Sleep(200 * ms) // virtual
		b.upstream.with(func() { b.upstream.failing, b.upstream.failsWith = "*", 429 })
		tx := spare.schedule(address(0), 1000)
		for _, r := range b.postAtAll(batch(send(tx), receipt(tx))) {
			if r.result() != "null" || !strings.Contains(r.Body, tx.Hash()) {
				t.Errorf("got %v, want the hash and null", r)
			}
		}
	})
}

// Transactions go to the first upstream, so only it knows the pending nonce. The spare has stopped responding.
func TestReadsReturnToTheFirstUpstreamAfterASpareHasShownANonce(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b, spare := startPair(t, nodes, blockTime, "preset: alchemy-free")
		time.Sleep(time.Minute) // virtual
		tx := spare.schedule(address(0), 2)
		b.upstream.with(func() { b.upstream.line.Transactions = []timeline.Transaction{tx} })
		b.postAtAll(nonce(tx.Sender))
		b.post(rpc("eth_blockNumber", ""))
		time.Sleep(spare.until(tx)) // virtual
		b.upstream.with(func() { b.upstream.failing = "eth_getTransactionCount" })
		b.wantUsedNonce(tx, b.post(nonce(tx.Sender)))
		b.upstream.with(func() { b.upstream.failing = "" })
		spare.with(func() { spare.delay = time.Minute })
		began := time.Now()
		for _, r := range b.postAtAll(pendingNonce(tx.Sender)) {
			b.wantUsedNonce(tx, r)
		}
		b.wantIncluded(tx, b.postAtAll(receipt(tx))...)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the reads took %v", took)
		}
	})
}

func TestEachEVMPresetComparesHeads(t *testing.T) {
	for _, preset := range []string{"alchemy", "alchemy-free", "alchemy-payg", "infura-core", "quicknode"} {
		for _, lag := range []time.Duration{0, 4 * blockTime} {
			onOneAndThree(t, fmt.Sprint(preset, " ", lag), func(t *testing.T, nodes int) {
				b, spare := startPair(t, nodes, blockTime, "plan: daily, preset: "+preset)
				time.Sleep(time.Minute) // virtual
				spare.with(func() { spare.lag = lag })
				b.postAtAll(rpc("eth_blockNumber", ""))
				b.upstream.with(func() { b.upstream.failing = "*" })
				for _, r := range b.postAtAll(balance(timeline.Transaction{Sender: address(0)})) {
					if isServed := r.result() != ""; isServed != (lag == 0) {
						t.Errorf("got %v", r)
					}
				}
			})
		}
	}
}

func TestHeadsAreComparedWithoutAChainAndWithAHeader(t *testing.T) {
	for settings, header := range map[string][]string{
		"protocol: jsonrpc, plan: daily, auth: {type: bearer}":                        nil,
		"protocol: jsonrpc, plan: daily, auth: {type: bearer}, jsonrpc: {chain: evm}": {"X-Team", "a"},
	} {
		for _, lag := range []time.Duration{0, 4 * blockTime} {
			onOneAndThree(t, fmt.Sprint(header, lag), func(t *testing.T, nodes int) {
				b, spare := startPair(t, nodes, blockTime, settings)
				time.Sleep(time.Minute) // virtual
				spare.with(func() { spare.lag = lag })
				post := func(body string) e2e.Answer {
					answer, err := b.client.Try("POST", b.urls[0], body, header...)
					rig.Must(t, err)
					return answer
				}
				post(rpc("eth_blockNumber", ""))
				b.upstream.with(func() { b.upstream.failing = "*" })
				time.Sleep(blockTime) // virtual
				post(rpc("eth_blockNumber", ""))
				a := post(balance(timeline.Transaction{Sender: address(0)}))
				if (a.Status == 200) != (lag == 0) {
					t.Errorf("got %d %s", a.Status, a.Body)
				}
			})
		}
	}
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
				if mined := b.upstream.bodyFor(balance(tx)); !strings.Contains(r.Body, tx.Hash()) || !strings.Contains(r.Body, (response{Body: mined}).result()) {
					t.Errorf("got %s, want the receipt and %s", r.Body, mined)
				}
			}
		})
	}
}
