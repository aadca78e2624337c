package spares

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestHeadCheckWaitsForSparesQuota(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.setBlockTime(2 * time.Second)
		b.first.fail(rangeTooWide, getLogs)
		b.startWith("preset: alchemy-free", account("spare", "infura-core", b.spare))
		var backfill sync.WaitGroup
		var done atomic.Bool
		for worker := range 2 {
			backfill.Go(func() {
				for i := worker; !done.Load(); i += 2 {
					b.post(logsUpTo(500, 20, i))
				}
			})
		}
		time.Sleep(2 * time.Second) // virtual
		newest := every(2*time.Second, 8, func(i int) response { return b.post(logsUpTo(b.head(), 20, i)) })
		done.Store(true)
		backfill.Wait()
		for i, r := range newest {
			if r.logs() != 20 {
				t.Errorf("read %d got %d of 20 logs: %v", i, r.logs(), r)
			}
		}
	})
}

func TestReadsLeaveAtSparesRateAfterSlowHeadCheck(t *testing.T) {
	const mostInASecond = 20 // a full bucket and its refill
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.first.fail(rangeTooWide, getLogs)
		b.spare.delays = map[string]time.Duration{blockNumber: 2 * time.Second}
		b.startWith("preset: alchemy-payg", account("spare", "ten-a-second", b.spare))
		time.Sleep(2 * time.Second) // virtual; the buckets fill.
		head := b.head()
		responses := atOnce(40, func(i int) response { return b.post(logsUpTo(head, 20, i)) })
		calls := b.spare.received()
		for i := mostInASecond; i < len(calls); i++ {
			if span := calls[i].at.Sub(calls[i-mostInASecond].at); span < time.Second {
				t.Fatalf("the spare got %d calls in %v", mostInASecond+1, span)
			}
		}
		if served := len(responses) - len(unserved(responses)); served <= mostInASecond {
			t.Errorf("only %d reads were served", served)
		}
	})
}

func TestSlowLogsAreNotCutOffAtSpare(t *testing.T) {
	for name, trouble := range map[string]func(*bench){
		"the first upstream fails logs": func(b *bench) { b.first.fail(unavailable, getLogs) },
		"the month is spent":            (*bench).spendMonth,
	} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			third := newUpstream(t)
			b.spare.delays = map[string]time.Duration{getLogs: 8 * time.Second}
			third.delays = b.spare.delays
			b.startWith("preset: alchemy-free", account("spare", "daily", b.spare), account("third", "daily", third))
			trouble(b)
			responses := every(3*time.Second, 8, func(i int) response { return b.post(logsUpTo(900, 50, i)) })
			b.wantServed(responses...)
			b.wantWithin(9*time.Second, responses...)
		})
	}
}

func TestExcessOfUnknownReadsGoesToSpareAtOnce(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.start("preset: helius-free")
		responses := every(250*time.Millisecond, 40, func(i int) response { return b.post(about("getAssetsByOwner", i)) })
		b.wantServed(responses...)
		b.wantWithin(5*latency, responses...)
	})
}
