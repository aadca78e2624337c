package spares

import (
	"slices"
	"testing"
	"time"
)

// polledHeads counts the polls that an upstream has received.
func polledHeads(u *upstream) int { return len(u.received(getBlock)) }

// watchBalances reads five balances again and again, which starts polls. It returns the number of results
// that were more than latest_ttl old.
func (b *bench) watchBalances(lasting time.Duration) (outdated int) {
	const interval, latestTTL = 100 * time.Millisecond, 2 * time.Second
	began := time.Since(b.first.genesis)
	responses := every(interval, int(lasting/interval), func(i int) response { return b.post(about(getBalance, i%5)) })
	b.wantServed(responses...)
	for i, r := range responses {
		oldest := 1000 + int64((began+time.Duration(i)*interval-latestTTL)/b.first.blockTime)
		if number(string(r.results()[0])) < oldest {
			outdated++
		}
	}
	return outdated
}

func TestFailedPollConfirmsNoHeadAtALaggingSpare(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 1
		failedIn := b.first.head()
		b.first.failIf(unavailable, func(c call) bool {
			if c.Method != getBlock || failedIn == b.first.head() {
				return false
			}
			failedIn = b.first.head() // The first poll of each block fails.
			return true
		})
		b.start("preset: alchemy-free")
		if outdated := b.watchBalances(time.Minute); outdated > 0 || polledHeads(b.first) < 10 {
			t.Errorf("%d balances were outdated, with %d polls", outdated, polledHeads(b.first))
		}
	})
}

// If polls waited, reads would wait too: the spare takes no read of a head that it lacks.
func TestPollsDoNotWaitForABusyFirstUpstream(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.start("preset: alchemy-free, plan: ten-a-second")
		b.wantServed(every(30*time.Millisecond, 1000, func(i int) response {
			if i%3 == 0 {
				return b.post(about(getBalance, i%5))
			}
			return b.post(about(tokenBalances, i))
		})...)
		if polledHeads(b.spare) < 8 {
			t.Errorf("the spare got %d polls, and the first upstream %d", polledHeads(b.spare), polledHeads(b.first))
		}
	})
}

func TestPollsLeaveAnUnavailableFirstUpstream(t *testing.T) {
	for name, fault := range map[string]func(*upstream){
		"outage":         func(u *upstream) { u.fail(unavailable) },
		"broken method":  func(u *upstream) { u.fail(serverError, getBlock) },
		"503 for blocks": func(u *upstream) { u.fail(unavailable, getBlock) },
		"spent month":    func(u *upstream) { u.fail(monthSpent) },
		"expired key":    func(u *upstream) { u.fail(expiredKey) },
		"throttles":      func(u *upstream) { u.fail(throttled) },
	} {
		onOneAndThree(t, name, func(t *testing.T, b *bench) {
			b.start("preset: alchemy-free")
			b.watchBalances(15 * time.Second)
			fault(b.first)
			before := len(b.first.received(getBalance))
			b.watchBalances(time.Minute)
			atFirst := slices.DeleteFunc(b.first.received(getBalance)[before:], func(c call) bool { return c.hasFailed })
			paid := len(atFirst) + len(b.spare.received(getBalance))
			if polledHeads(b.spare) < 5 || paid > 50 { // A minute has five slots, and 150 balances without them.
				t.Errorf("the spare got %d polls, and %d balances were requested", polledHeads(b.spare), paid)
			}
		})
	}
}

func TestPollFailsOverIfItsRetryWouldBeLate(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.start("preset: alchemy-free")
		b.watchBalances(15 * time.Second)
		later := unavailable
		later.retryAfter = "1"
		b.first.failIf(later, func(c call) bool { return c.Method == getBlock && c.repeats%4 == 0 })
		before := len(b.first.received(getBalance))
		b.watchBalances(time.Minute)
		if paid := len(b.first.received(getBalance)) - before; paid > 50 || polledHeads(b.spare) == 0 { // as without failures
			t.Errorf("five balances were requested %d times in five blocks, and the spare got %d polls", paid, polledHeads(b.spare))
		}
	})
}
