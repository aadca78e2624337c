package transactions

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
)

func TestFastChainIsAsQuickAndCheapAsDirectly(t *testing.T) {
	script := func(b *bench) (took time.Duration, units int64) {
		began := time.Now()
		for range 25 {
			b.awaitReceipt(b.submit(address(0), 1))
		}
		_, units = b.upstream.bill()
		return time.Since(began), units
	}
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		directTime, directUnits := script(direct(t, 250*ms))
		took, units := script(start(t, nodes, 250*ms))
		t.Logf("%v and %d units; directly %v and %d units", took, units, directTime, directUnits)
		once := evm.Call{Method: "web3_clientVersion"}.Units()
		if took > directTime*3/2 || units-once > directUnits*11/10 {
			t.Error("want at most 150 % of the time and 110 % of the units")
		}
	})
}

// A wallet's backend reads five prices 20 times a second, and four nonces a second.
func TestOtherWalletsNoncesKeepPricesCached(t *testing.T) {
	const ticks, nonces = 24 * 20, 24 * 4
	// These are the calls while nonces ended nothing, by the number of nodes.
	before := map[int]int64{1: 142, 3: 138}
	for name, wallets := range map[string]int{"new wallets": nonces, "the same wallets": 4} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := start(t, nodes, 12*time.Second)
			e2e.Together(ticks, func(i int) {
				time.Sleep(time.Duration(i) * 50 * ms) // virtual
				requests := []string{rpc("eth_call", `{"to":%q,"data":"0x50d25bcd"},"latest"`, address(1000+i%5))}
				if i%5 == 0 {
					requests = append(requests, nonce(address(i/5%wallets)))
				}
				for _, request := range requests {
					if r := b.post(request); r.result() == "" {
						t.Errorf("got %v", r)
					}
				}
			})
			calls, _ := b.upstream.bill()
			t.Logf("%d calls", calls)
			if limit := before[nodes] * 11 / 10; calls > limit {
				t.Errorf("want at most %d calls", limit)
			}
		})
	}
}

func TestRebroadcastOfAMinedTransactionKeepsStateCached(t *testing.T) {
	e2e.RunVirtual(t, "", func(t *testing.T) {
		b := start(t, 1, 12*time.Second)
		tx := b.upstream.schedule(address(0), 0)
		b.post(send(tx))
		b.post(balance(tx))
		before, _ := b.upstream.bill()
		b.post(send(tx))
		b.wantIncluded(tx, b.post(balance(tx)))
		if calls, _ := b.upstream.bill(); calls != before+1 {
			t.Errorf("got %d calls, want only the rebroadcast", calls-before)
		}
	})
}

// Five receipts are awaited, while two new wallets a second read their nonces.
func TestFirstNoncesLeaveNullReceiptsReusable(t *testing.T) {
	const ticks, directly = 12 * 20, 12 * 22
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := start(t, nodes, 12*time.Second)
		var pending []string
		for i := range 5 {
			pending = append(pending, receipt(b.upstream.schedule(address(i), int64(100+i))))
		}
		e2e.Together(ticks, func(i int) {
			time.Sleep(time.Duration(i) * 50 * ms) // virtual
			b.post(pending[i%5])
			if i%10 == 0 {
				b.post(nonce(address(1000 + i)))
			}
		})
		calls, _ := b.upstream.bill()
		t.Logf("%d calls; directly %d", calls, directly)
		if calls > directly*3/4 {
			t.Error("want at most 75 % of the calls")
		}
	})
}

// Prices are read while 24 senders each have a transaction in every block, and read their nonces in turn.
func TestRisingNoncesLeaveMostReadsCached(t *testing.T) {
	const ticks, senders = 36 * 20, 24
	const directly = ticks*26 + ticks/10*20
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := start(t, nodes, 12*time.Second)
		for i := range 3 * senders {
			b.upstream.schedule(address(i%senders), int64(1+i/senders))
		}
		e2e.Together(ticks, func(i int) {
			time.Sleep(time.Duration(i) * 50 * ms) // virtual
			b.post(rpc("eth_call", `{"to":%q,"data":"0x50d25bcd"},"latest"`, address(1000+i%5)))
			if i%10 == 0 {
				b.post(nonce(address(i / 10 % senders)))
			}
		})
		if _, units := b.upstream.bill(); units > directly*2/5 {
			t.Errorf("%d units, want at most 40 %% of %d", units, directly)
		}
	})
}

// Two receipts are polled once a second, while new addresses read their nonces.
func TestPollsForTheHeadPayForThemselves(t *testing.T) {
	script := func(b *bench, nonceEvery int) (units int64) {
		pending := []string{receipt(b.upstream.schedule(address(0), 100)), receipt(b.upstream.schedule(address(1), 101))}
		e2e.Together(96, func(i int) {
			time.Sleep(time.Duration(i) * 500 * ms) // virtual
			b.post(pending[i%2])
			if i%nonceEvery == 0 {
				b.post(nonce(address(1000 + i)))
			}
		})
		_, units = b.upstream.bill()
		return units
	}
	for name, row := range map[string]struct {
		nonceEvery int
		saved      int64
	}{"two nonces a second": {1, 0}, "one in 4 s": {8, 600}} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			directly, units := script(direct(t, 12*time.Second), row.nonceEvery), script(start(t, 1, 12*time.Second), row.nonceEvery)
			t.Logf("%d units; directly %d", units, directly)
			if units > directly-row.saved {
				t.Errorf("want %d saved", row.saved)
			}
		})
	}
}
