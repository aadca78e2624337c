package spares

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestOneErrorOfTheSpareCostsOneRead(t *testing.T) {
	for _, isEarlier := range []bool{false, true} {
		run(t, fmt.Sprint("earlier=", isEarlier), 1, func(_ *testing.T, b *bench) {
			var atFirst, atSpare atomic.Int64
			b.first.failIf(unavailable, func(c call) bool { return isEarlier && c.Method == getBalance && atFirst.Add(1) == 1 })
			b.spare.failIf(unavailable, func(c call) bool { return c.Method == getBalance && atSpare.Add(1) == 1 })
			takes := b.first.takes(latency)
			b.start(alchemyFree)
			if isEarlier {
				b.waiting(patient).balance(100)
				pause(time.Minute)
			}
			takes(forever)
			b.wantAtLeast(18, every(2*sec, 30, b.waiting(5*sec).balance))
		})
	}
}

func TestAnyUpstreamThatHangsComesLast(t *testing.T) {
	run(t, "it has most left", 1, func(_ *testing.T, b *bench) {
		b.spare.takes(forever)
		b.start(zerion + ", pick: most_left")
		b.wantAtLeast(30, every(sec, 45, b.waiting(5*sec).portfolio))
	})
	run(t, "the first account is spent", 1, func(_ *testing.T, b *bench) {
		takes := b.spare.takes(latency)
		b.start(alchemyFree)
		b.spendMonth()
		every(sec, 50, b.waiting(patient).balance)
		takes(forever)
		b.wantAtLeast(35, every(sec, 50, b.waiting(5*sec).balance))
	})
}

// The spare names blocks that the hung upstream is not known to have.
func TestReadsDoNotWaitForTheHeadOfAHungUpstream(t *testing.T) {
	for _, blockTime := range []time.Duration{sec / 4, 2 * sec, 12 * sec} {
		onOneAndThree(t, blockTime.String(), func(t *testing.T, b *bench) {
			b.setBlockTime(blockTime)
			takes := b.first.takes(latency)
			b.start(alchemyPaid)
			b.head()
			takes(forever)
			every(sec/4, 60, b.waiting(2*sec).balance)
			b.head()
			b.wantServed(every(sec/4, 40, func(i int) response { return b.waiting(2 * sec).balance(100 + i) })...)
		})
	}
}

// Each hedge that wins with the head names a block that the slow upstream is not known to have.
func TestHedgedReadsWaitBrieflyForTheHeadOfASlowUpstream(t *testing.T) {
	for _, blockTime := range []time.Duration{sec / 4, 2 * sec} {
		onOneAndThree(t, blockTime.String(), func(_ *testing.T, b *bench) {
			b.setBlockTime(blockTime)
			takes := b.first.takes(latency)
			b.start(alchemyPaid + ", hedge: {after: 200ms}")
			b.head()
			takes(3 * sec)
			responses := every(sec/2, 120, func(i int) response {
				if i%4 == 0 {
					return b.waiting(2 * sec).call(rpc(blockNumber, ""))
				}
				return b.waiting(2 * sec).balance(i)
			})
			b.wantServed(responses[60:]...) // At first the nodes lack the spare's head, and hedge at the same upstream.
		})
	}
}

// Only that upstream knows a pending transaction, so a read of it must not move to the spare without a reason.
func TestDistantUpstreamThatIsLevelKeepsItsReads(t *testing.T) {
	for _, roundTrip := range []time.Duration{200 * ms, 280 * ms, sec} {
		for _, settings := range []string{alchemyPaid, alchemyPaid + ", hedge: {after: 2s}"} {
			onOneAndThree(t, fmt.Sprint(roundTrip, " away, ", settings), func(t *testing.T, b *bench) {
				b.setBlockTime(2 * sec)
				b.first.takes(roundTrip)
				b.start(settings)
				b.head()
				var heads atomic.Int64
				b.first.failIf(unavailable, func(c call) bool { return c.Method == blockNumber && heads.Add(1)%10 == 0 })
				b.wantServed(every(4100*ms, 30, func(i int) response {
					b.post(rpc(blockNumber, ""))
					return b.post(about(getReceipt, i))
				})...)
				if sent := len(b.spare.received(getReceipt)); sent > 0 {
					t.Errorf("the spare got %d reads", sent)
				}
			})
		}
	}
}

func TestReadsWaitForTheHeadOfADistantUpstreamThatLags(t *testing.T) {
	for _, roundTrip := range []time.Duration{200 * ms, 280 * ms, sec} {
		run(t, roundTrip.String(), 1, func(t *testing.T, b *bench) {
			b.first.lag = 2
			b.first.takes(roundTrip)
			b.start(alchemyPaid)
			b.head()
			pause(20 * sec)
			recovery := time.Now().Add(2 * sec)
			b.first.failIf(doubtful, func(c call) bool { return c.at.Before(recovery) })
			b.head()
			pause(time.Until(recovery))
			b.wantServed(b.post(about(getBalance, 0)))
			if sent := len(b.first.received(getBalance)); sent > 0 {
				t.Errorf("the upstream that lacks the block got %d reads", sent)
			}
		})
	}
}

func TestPatientReadsReturnToASlowUpstream(t *testing.T) {
	run(t, "from the spare", 1, func(t *testing.T, b *bench) {
		b.first.takes(7 * sec)
		b.start(zerion)
		job := func(from, n int) []response {
			return every(3*sec, n, func(i int) response { return b.waiting(patient).portfolio(from + i) })
		}
		every(sec, 12, b.waiting(5*sec).portfolio)
		job(100, 10)
		before := len(b.spare.received())
		b.wantServed(job(200, 10)...)
		if n := len(b.spare.received()) - before; n > 0 {
			t.Errorf("the spare still got %d reads", n)
		}
	})
	run(t, "from stale copies", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(latency)
		b.startAlone(zerion)
		every(3*sec, 20, b.waiting(patient).portfolio)
		takes(7 * sec)
		every(sec, 12, b.waiting(5*sec).positions)
		b.wantFresh(every(3*sec, 20, b.waiting(patient).portfolio)[12:]...)
	})
}

// overload makes every fifth read fail at once, and the others take 8 s, after the first healthy ones. Reads are
// balances, portfolios and these methods.
func (u *upstream) overload(healthy int64, methods ...string) {
	var reads atomic.Int64
	fails := func(n int64) bool { return n > healthy && n%5 == 0 }
	isRead := func(c call) bool {
		return c.Method == getBalance || slices.Contains(methods, c.Method) || strings.HasSuffix(c.Method, "portfolio")
	}
	u.failIf(unavailable, func(c call) bool { return isRead(c) && fails(reads.Add(1)) })
	u.holds = func(c call) time.Duration {
		if n := reads.Load(); !isRead(c) || n <= healthy || fails(n) {
			return 0
		}
		return 8 * sec
	}
}

func TestLateSuccessesKeepNobodyFromABackup(t *testing.T) {
	onOneAndThree(t, "a spare", func(_ *testing.T, b *bench) {
		b.first.overload(0, getBlock, blockNumber)
		b.start(alchemyFree)
		b.wantAtLeast(110, every(sec/2, 160, b.waiting(5*sec).balance))
	})
	run(t, "stale copies", 1, func(_ *testing.T, b *bench) {
		b.first.overload(120)
		b.startAlone(zerion)
		every(sec/2, 120, b.waiting(patient).portfolio)
		pause(5 * sec)
		b.wantAtLeast(70, every(sec/2, 120, b.waiting(5*sec).portfolio))
	})
}

func TestLateSuccessesCountBesideABrokenSpare(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.overload(0)
		b.spare.fail(expiredKey, getBalance)
		b.start(alchemyFree)
		together(func() { every(sec/2, 160, b.waiting(5*sec).balance) }, func() {
			pause(30 * sec)
			b.wantServed(every(4100*ms, 12, func(i int) response { return b.waiting(patient).balance(1000 + i) })...)
		})
	})
}

func TestAdviceForAnUpstreamThatIsSlowerThanItsCallersWait(t *testing.T) {
	run(t, "the status gives it", 1, func(_ *testing.T, b *bench) {
		b.first.takes(7 * sec)
		b.start(zerion)
		every(sec, 60, b.waiting(5*sec).portfolio)
		b.wantRemedy("Lower timeout.read")
	})
	run(t, "a chain's spare takes over without it", 1, func(_ *testing.T, b *bench) {
		b.first.takes(7 * sec)
		b.start(alchemyFree)
		b.wantServed(every(sec, 60, b.waiting(5*sec).balance)[5:]...)
	})
	run(t, "it helps", 1, func(_ *testing.T, b *bench) {
		b.first.takes(7 * sec)
		b.start(alchemyFree + ", timeout: {read: 2s}")
		b.wantServed(every(sec, 60, b.waiting(5*sec).balance)...)
	})
}
