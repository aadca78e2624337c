package spares

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestSpareServesAfterEachOfAlchemysServerErrors(t *testing.T) {
	for _, f := range []failure{
		serverError,
		{status: 500, code: -32603, message: "internal server error"},
		{status: 500, code: -32000, message: "Block 1000 not processed yet. Please try again."},
	} {
		for name, request := range map[string]func(i int) string{
			"alone":      func(i int) string { return about(getBalance, i) },
			"in a batch": func(i int) string { return batch(about(tokenBalances, i), about(getBalance, i)) },
		} {
			run(t, f.message+" "+name, 1, func(t *testing.T, b *bench) {
				b.first.fail(f, getBalance, sendRaw)
				b.start("preset: alchemy-free")
				r := b.post(about(sendRaw, 0))
				if sent := len(b.first.received(sendRaw)) + len(b.spare.received(sendRaw)); sent != 1 || r.Status != 500 {
					t.Errorf("a transaction was sent %d times, and got %v", sent, r)
				}
				b.wantServed(every(200*time.Millisecond, 30, func(i int) response { return b.post(request(i)) })...)
			})
		}
	}
}

func TestUnprocessedBlockLeavesOtherReadsAlone(t *testing.T) {
	const future = 2000
	notYet := failure{status: 500, code: -32000, message: "Block 2000 not processed yet. Please try again."}
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.failIf(notYet, func(c call) bool {
			if c.Method != getLogs {
				return false
			}
			_, last := c.blocks(0)
			return last == future
		})
		b.startWith("preset: alchemy-payg")
		var pollers sync.WaitGroup
		for poller := range 8 {
			pollers.Go(func() {
				every(time.Second, 10, func(int) response { return b.post(logsUpTo(future, 1, poller)) })
			})
		}
		time.Sleep(500 * time.Millisecond) // virtual
		responses := every(time.Second, 10, func(i int) response { return b.post(logsUpTo(900, 5, i)) })
		pollers.Wait()
		b.wantServed(responses...)
		b.wantWithin(2*latency, responses...)
	})
}

func TestHourlyLimitOfPricesLeavesCallsAlone(t *testing.T) {
	const message = "Your free app has exceeded its limit of 300 token_price requests per 1 hours."
	for _, row := range []struct {
		retryAfter string
		nodes      int
	}{{"", 1}, {"1800", 1}, {"1800", 3}} {
		run(t, "Retry-After="+row.retryAfter, row.nodes, func(t *testing.T, b *bench) {
			refusal := failure{status: 429, message: message, retryAfter: row.retryAfter}
			b.first.failIf(refusal, func(c call) bool { return strings.HasPrefix(c.path, "/prices/") })
			b.launch(fmt.Sprintf(`accounts: {alchemy: {plan: alchemy-free, %s}}
providers:
  api: {preset: alchemy-free, upstream: %[2]q, accounts: {main: {use: alchemy}}}
  data: {preset: alchemy-free, upstream: %[2]q, accounts: {main: {use: alchemy}}}`, keys, b.first.url))
			time.Sleep(10 * time.Second) // virtual; the bucket fills.
			every(100*time.Millisecond, 100, func(i int) response {
				if i%2 == 1 {
					r := b.post(about(getBalance, i))
					b.wantServed(r)
					b.wantWithin(2*latency, r)
					return r
				}
				r := b.send(fmt.Sprintf("/data/prices/v1/tokens/by-symbol?symbols=T%d", i), "")
				if r.Status != 429 || !strings.Contains(r.Body, message) || r.Header.Get("Retry-After") != row.retryAfter {
					t.Errorf("prices: got %v with %v, want Alchemy's refusal", r, r.Header)
				}
				return r
			})
			status := b.Nodes[0].Status
			if b.Controller != nil {
				status = b.Controller.Status
			}
			for _, problem := range status().Problems {
				if problem.Kind != "not_served" || len(problem.Effects) != 1 || problem.Effects[0].Provider != "data" {
					t.Errorf("the status lists more than the refused prices: %+v", problem)
				}
			}
		})
	}
}
