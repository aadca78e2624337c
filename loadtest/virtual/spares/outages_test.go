package spares

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestSpareTakesTransactionsInAnOutage(t *testing.T) {
	for name, read := range map[string]func(i int) string{
		"it lacks a method of each page": func(i int) string { return batch(about(getBalance, i), about(tokenBalances, i)) },
		"Solana's reads":                 func(i int) string { return about("getBalance", i) },
		"traces":                         func(i int) string { return about("trace_transaction", i) },
	} {
		run(t, name, 1, func(_ *testing.T, b *bench) {
			b.spare.fail(unknownMethod, tokenBalances)
			b.start(alchemyPaid)
			b.head()
			b.first.fail(failure{status: 503, code: -32001, message: unavailable.message, whole: true})
			together(func() { every(sec/2, 70, func(i int) response { return b.post(read(i)) }) }, func() {
				pause(5200 * ms)
				b.wantAtLeast(13, every(2*sec, 15, b.waiting(patient).transaction))
			})
		})
	}
}

func TestTransactionsWithALongMaxWait(t *testing.T) {
	run(t, "an idle spare takes the excess", 1, func(_ *testing.T, b *bench) {
		b.start(alchemyFree + ", max_wait: 60s")
		b.head()
		pause(10 * sec)
		b.wantServed(every(ms, 50, b.waiting(10*sec).transaction)...)
	})
	run(t, "a failing spare takes none", 1, func(_ *testing.T, b *bench) {
		b.spare.fail(unavailable)
		b.start(alchemyFree + ", max_wait: 60s")
		b.head()
		pause(10 * sec)
		b.wantServed(every(ms, 30, b.waiting(patient).transaction)...)
	})
}

func TestStoredPriceReplacesTheHourlyLimit(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		price := func(int) response { return b.send("/api/prices/v1/tokens/by-symbol?symbols=ETH", "") }
		b.startAlone(alchemyFree + ", cache_ttl: 15s")
		price(0)
		b.first.fail(failure{status: 429, message: "Your free app has exceeded its limit of 300 token_price requests per 1 hours."})
		pause(16 * sec)
		b.wantServed(every(sec/2, 16, price)...)
	})
}

func TestFailingContracts(t *testing.T) {
	internalError := failure{status: 500, code: -32603, message: "internal server error"}
	callTo := func(contract, i int) string {
		return rpc("eth_call", fmt.Sprintf(`{"to":"0x%040x","data":"0x%08x"},"latest"`, contract, i))
	}
	run(t, "one leaves the others alone", 1, func(_ *testing.T, b *bench) {
		b.first.failIf(internalError, func(c call) bool { return c.Method == "eth_call" && strings.Contains(string(c.Params[0]), "bad") })
		b.startAlone(alchemyPaid)
		together(func() { every(sec/4, 120, func(i int) response { return b.post(callTo(0xbad, i)) }) }, func() {
			healthy := every(2*sec, 15, func(i int) response { return b.post(callTo(i, 0)) })
			b.wantServed(healthy...)
			b.wantWithin(2*latency, healthy...)
		})
	})
	for contracts, f := range map[int]failure{1: unavailable, 120: internalError} {
		run(t, fmt.Sprint("an outage with status ", f.status, " opens the route"), 1, func(t *testing.T, b *bench) {
			b.first.fail(f, "eth_call")
			b.startAlone(alchemyPaid)
			every(sec/8, 120, func(i int) response { return b.post(callTo(i%contracts, i)) })
			if sent := len(b.first.received("eth_call")); sent > 60 {
				t.Errorf("%d of 120 calls were sent", sent)
			}
		})
	}
}

func TestHedgeBesideASpare(t *testing.T) {
	const hedging = alchemyPaid + ", hedge: {after: 500ms}"
	run(t, "it helps a slow read", 1, func(_ *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(6 * sec)
		b.start(hedging)
		b.head()
		b.wantServed(every(sec, 6, b.waiting(sec).balance)...)
	})
	run(t, "it delays no failover", 1, func(_ *testing.T, b *bench) {
		b.first.fail(unavailable, getBalance)
		b.first.holds = func(c call) time.Duration { return 1500*ms + time.Duration(c.repeats)*10*sec }
		b.start(hedging)
		b.wantServed(every(sec, 4, b.waiting(4*sec).balance)...)
	})
}

func TestNotFoundAtASpare(t *testing.T) {
	notFound := failure{status: 404, message: "not found"}
	run(t, "it speaks only JSON-RPC", 1, func(_ *testing.T, b *bench) {
		b.spare.failIf(notFound, func(c call) bool { return strings.Contains(c.path, "/nft/") })
		b.start(alchemyFree)
		for range 2 {
			pause(12 * sec)
			b.wantServed(atOnce(40, func(i int) response { return b.send(fmt.Sprint("/api/nft/v3/getNFTsForOwner?owner=", i), "") })...)
		}
	})
	run(t, "it has served such routes", 1, func(t *testing.T, b *bench) {
		b.first.fail(unavailable)
		b.spare.failIf(notFound, func(c call) bool { return strings.Contains(c.path, "/by_hash/") })
		b.start(alchemyPaid)
		b.wantServed(b.send("/api/v1/accounts/0x1", ""))
		for i := range 10 {
			if r := b.send(fmt.Sprint("/api/v1/transactions/by_hash/0x", i), ""); r.Status != 404 {
				t.Errorf("got %v", r)
			}
		}
	})
}

func TestSolanasHeartbeatIsFree(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(failure{status: 200, code: -32602, message: "Unsupported method: ping"})
		b.startAlone(alchemyFree)
		every(5*sec, 5, func(int) response { return b.post(rpc("ping", "")) })
		if month := b.Nodes[0].Status().Providers["api"].Accounts[0].Windows[0]; month.Used != 0 || len(b.first.received("ping")) != 5 {
			t.Errorf("%d heartbeats have used %v of the %s", len(b.first.received("ping")), month.Used, month.Name)
		}
	})
}
