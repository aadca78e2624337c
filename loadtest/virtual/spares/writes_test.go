package spares

import (
	"testing"
	"time"
)

func TestThrottledBatchWithAWriteKeepsItsStatus(t *testing.T) {
	refusal := failure{status: 429, code: -32005, message: "too many requests", whole: true, retryAfter: "1"}
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.failOnce(refusal, blockNumber)
		b.start("protocol: jsonrpc, plan: daily, auth: {type: bearer}")
		request := batch(rpc(blockNumber, ""), about(sendRaw, 0), rpc("eth_chainId", ""))
		r := b.post(request)
		if r.Status == 429 { // ethers repeats a batch only after this status.
			time.Sleep(time.Second) // virtual
			r = b.post(request)
		}
		b.wantServed(r)
		if sent := len(b.first.received(sendRaw)) + len(b.spare.received(sendRaw)); sent != 1 {
			t.Errorf("the transaction was executed %d times", sent)
		}
	})
}

func TestBurstOfWritesWaitsForFirstUpstream(t *testing.T) {
	const writes = 16
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.fail(expiredKey)
		b.start("preset: alchemy-free")
		time.Sleep(10 * time.Second) // virtual; the bucket fills.
		b.wantServed(atOnce(writes, func(i int) response { return b.post(about(sendRaw, i)) })...)
		if first, spare := len(b.first.received(sendRaw)), len(b.spare.received(sendRaw)); first != writes || spare != 0 {
			t.Errorf("the first upstream got %d of %d transactions, and the spare %d", first, writes, spare)
		}
	})
}

func TestWritesAvoidASpareThatStaysBroken(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.failOnce(unavailable, getLogs)
		b.start(alchemyFree + ", max_wait: 60s")
		b.first.failOnce(unavailable, getBalance)
		b.wantServed(b.waiting(patient).balance(0)) // The spare shows its chain id.
		b.spare.fail(unavailable)
		b.wantServed(every(time.Minute, 2, b.waiting(patient).logs)...)
		pause(6 * time.Minute)
		b.wantServed(atOnce(40, b.waiting(patient).transaction)...)
	})
}

func TestExecutedWriteGoesToNoSecondSpare(t *testing.T) {
	tooLarge := failure{status: 200, code: -32600, message: "response too large", whole: true}
	run(t, "", 1, func(t *testing.T, b *bench) {
		third := newUpstream(t)
		b.spare.fail(tooLarge, getBalance)
		b.startWith("preset: alchemy-free", account("spare", "daily", b.spare), account("third", "daily", third))
		b.spendMonth()
		r := b.post(batch(about(sendRaw, 0), about(getBalance, 0)))
		if spare, again := len(b.spare.received(sendRaw)), len(third.received(sendRaw)); spare != 1 || again != 0 {
			t.Errorf("the spares got the transaction %d and %d times; the caller got %v", spare, again, r)
		}
	})
}
