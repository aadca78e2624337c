package transactions

import (
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// TestHistories would pass a node that caches nothing and repeats nothing. These tests bound the price of its order.

// Ten clients each send a batch a second. The bounds are 5 % above the bills of 0.10.0.
func TestBillsOfBatches(t *testing.T) {
	for calls, released := range map[string]int64{
		"prices number":        4904,
		"prices pending":       15564,
		"prices nonce":         7296,
		"prices number rising": 9714,
		"prices number old":    6178,
		"number nonce pending": 6250,
	} {
		e2e.RunVirtual(t, calls, func(t *testing.T) {
			w := newWorld(scene{BlockTime: 12 * time.Second, Length: 24 * time.Second, Latency: 15 * ms, Slowest: ms, Preset: "alchemy-payg"}, 1)
			b := w.connect(t, 1)
			e2e.Together(10, func(client int) {
				for i := client; i < 240; i += 10 {
					time.Sleep(time.Duration(i)*100*ms - w.line.Now()) // virtual
					if r := b.post(billedBatch(calls, client, i)); r.Status != 200 || strings.Contains(r.Body, `"error"`) {
						t.Errorf("batch %d: %v", i, r)
					}
				}
			})
			t.Logf("paid %d units", w.paid())
			if bound := released * 105 / 100; w.paid() > bound {
				t.Errorf("want at most %d", bound)
			}
		})
	}
}

func billedBatch(names string, client, i int) string {
	choices := map[string][]string{
		"number":  {rpc("eth_blockNumber", "")},
		"pending": {rpc("eth_getTransactionReceipt", "%q", evm.TransactionHash(evm.FirstHead+1000+int64(client), 0))},
		"nonce":   {nonce(address(100 + client))},
		"rising":  {nonce(address(client))},
		"old":     {rpc("eth_getBlockByNumber", `"%#x",false`, evm.FirstHead-1000+i)},
	}
	for price := range 8 {
		choices["prices"] = append(choices["prices"], rpc("eth_call", `{"to":%q},"latest"`, address(1000+price)))
	}
	var calls []string
	for name := range strings.FieldsSeq(names) {
		calls = append(calls, choices[name]...)
	}
	return batch(calls...)
}

// A page of ethers on a fast chain. Directly it costs 55,000 units, and the bound is 5 % above 0.10.0.
func TestPricesBesideANonceComeFromTheCache(t *testing.T) {
	for _, preset := range []string{"alchemy-payg", "alchemy", withoutChain} {
		e2e.RunVirtual(t, preset, func(t *testing.T) {
			w := newWorld(scene{BlockTime: 250 * ms, Latency: 15 * ms, Slowest: ms, Preset: preset}, 1)
			b := w.connect(t, 1)
			calls := []string{rpc("eth_blockNumber", ""), nonce(address(100))}
			for price := range 20 {
				calls = append(calls, rpc("eth_call", `{"to":%q},"latest"`, address(1000+price)))
			}
			page := batch(calls...)
			for i := range 100 {
				time.Sleep(time.Duration(i)*300*ms - w.line.Now()) // virtual
				if r := b.post(page); r.Status != 200 || strings.Contains(r.Body, `"error"`) {
					t.Fatalf("page %d: %v", i, r)
				}
			}
			t.Logf("paid %d units", w.paid())
			if bound := int64(17_230 * 105 / 100); w.paid() > bound {
				t.Errorf("want at most %d", bound)
			}
		})
	}
}

// The free plan's window holds each batch once, but not twice.
func TestLargeBatchesWithARisenNonceFitTheFreePlan(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		w := newWorld(scene{BlockTime: 13 * time.Second, Length: 2 * time.Minute, Latency: 15 * ms, Slowest: ms, Preset: "alchemy-free"}, 1)
		b := w.connect(t, 1)
		cached := []string{rpc("eth_blockNumber", ""), rpc("eth_getLogs", `{"fromBlock":"latest"}`)}
		b.post(nonce(address(1)))
		for _, tx := range w.byWallet[1][:3] {
			time.Sleep(w.line.ReplacedAt(tx.Block-1) - 500*ms - w.line.Now()) // virtual
			for range 3 {
				b.post(batch(slices.Clone(cached)...))
			}
			time.Sleep(w.line.ReplacedAt(tx.Block-1) - w.line.Now()) // virtual
			r := b.post(batch(slices.Concat(balances(130), cached, []string{nonce(tx.Sender)})...))
			if served := strings.Count(r.Body, `"result"`); served != 133 {
				t.Errorf("%d of 133 calls were served: %v", served, r)
			}
		}
	})
}

// The nonce invalidates the cached call, whose second read must not take the balances along.
func TestNewNonceDoesNotDoubleTheBill(t *testing.T) {
	for name, c := range map[string]struct{ cached, sender string }{
		"number and risen nonce":  {rpc("eth_blockNumber", ""), address(1)},
		"receipt and first nonce": {rpc("eth_getTransactionReceipt", "%q", evm.TransactionHash(evm.FirstHead+1000, 0)), address(2)},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			w := newWorld(scene{BlockTime: 7 * time.Second, Length: time.Minute, Latency: 15 * ms, Slowest: ms, Preset: "alchemy-payg"}, 1)
			b := w.connect(t, 1)
			b.post(nonce(address(1)))
			for w.line.Now() < w.line.ReplacedAt(max(w.byWallet[1][0].Block, w.byWallet[2][0].Block)-1)+2*time.Second {
				time.Sleep(300 * ms) // virtual
				b.post(batch(rpc("eth_blockNumber", ""), c.cached))
			}
			calls := append(balances(20), c.cached, nonce(c.sender))
			var direct int64
			for _, call := range calls {
				direct += parseCall(call).Units()
			}
			before := w.paid()
			r := b.post(batch(calls...))
			if paid := w.paid() - before; paid > direct || r.Status != 200 || strings.Contains(r.Body, `"error"`) {
				t.Errorf("paid %d units, and a direct call %d: %v", paid, direct, r)
			}
		})
	}
}

// The cached calls go along only if the batch sends four times as many, and a nonce could have it read twice.
func TestLargeBatchStillUsesTheCache(t *testing.T) {
	number, price := rpc("eth_blockNumber", ""), rpc("eth_call", `{"to":%q},"latest"`, address(1000))
	logs := rpc("eth_getLogs", `{"fromBlock":"latest"}`)
	for name, c := range map[string]struct {
		cached, other string
		balances      int
		goesAlong     bool
	}{
		"no nonce":             {number, uncachedState, 20, false},
		"no block":             {price, nonce(address(100)), 20, false},
		"logs and three calls": {logs, nonce(address(100)), 2, false},
		"logs and four calls":  {logs, nonce(address(100)), 3, true},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := newWorld(scene{BlockTime: 7 * time.Second, Latency: 15 * ms, Slowest: ms, Preset: "alchemy-payg"}, 1).connect(t, 1)
			for range 3 { // The node must first learn the head.
				b.post(c.cached)
			}
			if r := b.post(c.cached); !strings.Contains(r.Header.Get("Cache-Status"), "hit") {
				t.Fatal(r)
			}
			if r := b.post(batch(append(balances(c.balances), c.cached, c.other)...)); strings.Contains(r.Header.Get("Cache-Status"), "fwd=partial") == c.goesAlong {
				t.Errorf("got %v, want the cached call sent: %t", r.Header, c.goesAlong)
			}
		})
	}
}

func balances(n int) (calls []string) {
	for i := range n {
		calls = append(calls, rpc("eth_getBalance", `%q,"latest"`, address(100+i)))
	}
	return calls
}

func TestThrottledProofIsRepeated(t *testing.T) {
	for name, page := range map[string]func(i int) string{
		"nonce beside a balance": func(i int) string {
			return batch(rpc("eth_getBalance", `%q,"latest"`, address(100+i)), nonce(address(100+i)))
		},
		"head beside a null receipt": func(i int) string {
			pending := evm.TransactionHash(evm.FirstHead+1000+int64(i), 0)
			return batch(rpc("eth_getTransactionReceipt", "%q", pending), rpc("eth_blockNumber", ""))
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			w := newWorld(scene{BlockTime: 12 * time.Second, Latency: 15 * ms, Slowest: ms, Preset: "alchemy-payg", Trouble: "throttles"}, 1)
			b := w.connect(t, 1)
			for i := range 60 {
				if r := b.post(page(i)); r.Status != 200 || strings.Contains(r.Body, `"error"`) {
					t.Errorf("page %d: %v", i, r)
				}
				time.Sleep(50 * ms) // virtual
			}
		})
	}
}
