package spares

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestUselessSpareLeavesTheRetry(t *testing.T) {
	for _, row := range []struct {
		name, method string
		breakSpare   func(*upstream)
	}{
		{"it lacks the method", tokenBalances, func(u *upstream) { u.fail(unknownMethod, tokenBalances) }},
		{"its key has expired", getBalance, func(u *upstream) { u.fail(expiredKey) }},
	} {
		run(t, row.name, 1, func(_ *testing.T, b *bench) {
			b.first.failOnce(serverError, row.method)
			row.breakSpare(b.spare)
			b.start("preset: alchemy-free")
			b.wantServed(every(2*time.Second, 6, func(i int) response { return b.postAndRepeat(about(row.method, i)) })...)
		})
	}
}

func TestBurstWaitsWhenSpareLacksTheMethod(t *testing.T) {
	const method = "alchemy_getAssetTransfers"
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.spare.fail(unknownMethod, method)
		b.start("preset: alchemy-free")
		time.Sleep(10 * time.Second) // virtual; the bucket fills.
		b.wantServed(atOnce(32, func(i int) response { return b.post(about(method, i)) })...)
	})
}

func TestFailingMethodSendsNoOtherToBrokenSpare(t *testing.T) {
	onOneAndThree(t, "", func(_ *testing.T, b *bench) {
		b.first.fail(unavailable, tokenBalances)
		b.spare.fail(expiredKey)
		b.start("preset: alchemy-free")
		for i := range 8 {
			b.post(about(tokenBalances, i))
		}
		b.wantServed(every(time.Second, 6, func(i int) response { return b.post(about(getBalance, i)) })...)
	})
}

func TestUnknownMethodIsReportedWhileMonthIsSpent(t *testing.T) {
	const method = "eth_getAccount"
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.spare.fail(unknownMethod, method)
		b.start("preset: alchemy-free")
		b.spendMonth()
		if r := b.post(about(method, 0)); r.Status != 200 || !strings.Contains(r.Body, "-32601") {
			t.Errorf("got %v, want the spare's error", r)
		}
	})
}

func TestUnusedSpareTakesOverAllModels(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(failure{status: 500, message: "The server had an error while processing your request."})
		b.startWith("preset: openai", account("spare", "openai", b.spare))
		failed := unserved(every(250*time.Millisecond, 120, func(i int) response {
			return b.send("/api/v1/chat/completions", fmt.Sprintf(`{"model":"model-%c","messages":[{"role":"user","content":"%d"}]}`, 'a'+i%4, i))
		}))
		if len(failed) > 8 {
			t.Errorf("%d requests failed, want at most 8; the last with %v", len(failed), failed[len(failed)-1])
		}
	})
}

func TestSparesErrorLetsCallerHalveTheRange(t *testing.T) {
	tooMany := failure{status: 200, code: -32005, message: "query returned more than 10000 results"}
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(unavailable, getLogs)
		b.spare.failIf(tooMany, func(c call) bool {
			if c.Method != getLogs {
				return false
			}
			from, to := c.blocks(0)
			return to-from >= 8
		})
		b.start("preset: alchemy-free")
		var read func(last, blocks int64) int
		read = func(last, blocks int64) int {
			r := b.post(logsUpTo(last, blocks, 0))
			if strings.Contains(r.Body, tooMany.message) {
				return read(last-blocks/2, blocks/2) + read(last, blocks/2)
			}
			b.wantServed(r)
			return r.logs()
		}
		began := time.Now()
		if logs := read(900, 64); logs != 64 || time.Since(began) > 2*time.Second {
			t.Errorf("got %d logs after %v, want 64 within 2 s", logs, time.Since(began))
		}
	})
}

var badAddress = failure{status: 400, message: "malformed address"}

func (b *bench) startZerion() {
	b.launch(fmt.Sprintf(`providers: {api: {preset: zerion-developer, upstream: %q, order: [default], accounts: {
  default: {keys: [{username_env: ZERION_API_KEY}]}, spare: {plan: daily, upstream: %q, keys: [{username_env: ZERION_API_KEY}]}}}}`,
		b.first.url, b.spare.url))
}

func (b *bench) getPortfolio(i int) response {
	return b.send(fmt.Sprintf("/api/v1/wallets/0x%039x/portfolio", i), "")
}

func TestSparesBadRequestReplacesAFailure(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(unavailable)
		b.spare.fail(badAddress)
		b.startZerion()
		if r := b.getPortfolio(0); r.Status != 400 {
			t.Errorf("got %v, want the spare's 400", r)
		}
	})
}

func TestBadRequestAtSpareIsNotRepeated(t *testing.T) {
	const requests = 40
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(badAddress)
		b.spare.fail(badAddress)
		b.startZerion()
		responses := every(125*time.Millisecond, requests, b.getPortfolio)
		for _, r := range responses {
			if r.Status != 400 {
				t.Fatalf("got %v, want 400", r)
			}
		}
		b.wantWithin(5*latency, responses...)
		if first, spare := len(b.first.received()), len(b.spare.received()); first+spare != requests || spare == 0 {
			t.Errorf("the upstreams got %d and %d calls, want %d between both", first, spare, requests)
		}
	})
}

func TestServerErrorSkipsAccountsAtTheSameUpstream(t *testing.T) {
	wholeError := unavailable
	wholeError.whole = true
	mixed := batch(about(getBalance, 0), about(tokenBalances, 0))
	for _, row := range []struct {
		name, request string
		failure       failure
	}{
		{"a call", about(tokenBalances, 0), serverError},
		{"a call of a batch", mixed, serverError},
		{"a whole batch", mixed, wholeError},
	} {
		run(t, row.name, 1, func(t *testing.T, b *bench) {
			b.first.fail(row.failure, tokenBalances)
			b.startWith("preset: alchemy-free", "second: {keys: [{value_env: ZERION_API_KEY}]}", account("spare", "daily", b.spare))
			b.wantServed(b.post(row.request))
			if calls := b.first.received(tokenBalances); len(calls) > 2 {
				t.Errorf("the failing upstream got the call %d times, want it and one retry at most", len(calls))
			}
		})
	}
}

// The call's result may name a block that the node does not know, so the balance is read again with it.
func TestCallThatNamesABlockIsServedBesideState(t *testing.T) {
	for _, settings := range []string{alchemyPaid, alchemyPaid + `, cache_mode: "off"`, alchemyPaid + ", jsonrpc: {chain: none}"} {
		for _, method := range []string{getLogs, getReceipt} {
			read := func(b *bench) []response {
				return every(5*sec, 8, func(i int) response {
					call := map[string]string{getLogs: logsUpTo(b.first.head()-1, 2, i), getReceipt: about(getReceipt, i)}[method]
					return b.post(batch(about(getBalance, i), call))
				})
			}
			run(t, "throttled "+method+" "+settings, 1, func(_ *testing.T, b *bench) {
				b.setBlockTime(2 * sec)
				b.startAlone(settings)
				b.first.failOnce(throttled, method)
				b.wantServed(read(b)...)
			})
			run(t, "failed "+method+" "+settings, 1, func(_ *testing.T, b *bench) {
				b.setBlockTime(2 * sec)
				b.start(settings)
				b.first.fail(serverError, method)
				b.wantServed(read(b)...)
			})
		}
	}
}
