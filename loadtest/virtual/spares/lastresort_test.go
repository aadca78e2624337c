package spares

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestCallsThatAreSlowEverywhereOverflowToTheSpare(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.delays = map[string]time.Duration{getBalance: 6 * time.Second}
		b.spare.delays = b.first.delays
		b.start("preset: alchemy-free")
		b.wantServed(every(time.Second/40, 600, func(i int) response { return b.post(about(getBalance, i)) })...)
	})
}

func TestWriteThatWaitedInVainGoesToTheSpare(t *testing.T) {
	run(t, "", 3, func(t *testing.T, b *bench) {
		b.start("preset: alchemy-free")
		b.wantServed(every(20*time.Millisecond, 400, func(i int) response { return b.post(about(sendRaw, i)) })...)
	})
}

func TestSpareIsRetriedWhileTheFirstAccountRefuses(t *testing.T) {
	for name, refusal := range map[string]failure{"throttled": throttled, "spent": monthSpent} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			b.first.failIf(refusal, func(c call) bool { return c.Method != "eth_chainId" })
			b.spare.failOnce(unavailable, getBalance)
			b.start("preset: alchemy-free")
			b.wantServed(every(3*time.Second, 4, func(i int) response { return b.post(about(getBalance, i)) })...)
		})
	}
}

// Until the first upstream reports again, its false head cannot be told from a spare that is far behind.
func TestFalseHeadOfTheFirstUpstreamIsForgotten(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.lag = -1_000_000
		b.start("preset: alchemy-free")
		b.head()
		b.first.lag = 0
		time.Sleep(10 * time.Second) // virtual
		b.head()
		b.spendMonth()
		b.wantServed(b.post(rpc(getBlock, fmt.Sprintf(`"%#x",false`, b.spare.head()+1))), b.post(about(getBalance, 0)))
	})
}

func TestUpstreamThatCannotReportItsHeadServesOldBlocks(t *testing.T) {
	oldBlock := rpc(getBalance, `"0xa","0x1"`)
	run(t, "the first", 1, func(_ *testing.T, b *bench) {
		b.first.fail(serverError, blockNumber)
		b.start("preset: alchemy-free")
		b.head()
		b.spare.fail(unavailable)
		b.wantServed(b.post(oldBlock))
	})
	run(t, "the spare", 1, func(_ *testing.T, b *bench) {
		b.spare.fail(unknownMethod, blockNumber)
		b.start("preset: alchemy-free")
		b.head()
		b.first.fail(monthSpent)
		b.wantServed(b.post(oldBlock))
	})
}

func TestRESTFailover(t *testing.T) {
	for name, row := range map[string]struct {
		stall  time.Duration // of the body of the first upstream's 503
		status int           // of the spare
	}{
		"the first error never ends": {time.Minute, http.StatusOK},
		"the resource is gone":       {0, http.StatusGone},
		"a precondition fails":       {0, http.StatusPreconditionFailed},
	} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			b.first.url = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusServiceUnavailable)
				http.NewResponseController(w).Flush()
				select {
				case <-time.After(row.stall):
				case <-r.Context().Done():
				}
			})).URL
			b.spare.url = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(row.status)
				io.WriteString(w, "spare")
			})).URL
			b.start("plan: daily, auth: {type: bearer}")
			if r := b.send("/api/prices", ""); r.Status != row.status || r.took > time.Second {
				t.Errorf("got %v, want %d within a second", r, row.status)
			}
		})
	}
}

func TestBatchWithAWriteIsNoProbe(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.start("preset: alchemy-free")
		b.head()
		b.first.fail(failure{status: 502, whole: true})
		b.wantServed(every(time.Second, 6, func(i int) response { return b.post(about(getBalance, i)) })...)
		b.wantServed(every(time.Minute, 4, func(i int) response { return b.post(batch(about(sendRaw, i), about(getBalance, 10+i))) })...)
	})
}

func TestExpiredSpareIsNotReportedAsAMissingKey(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.start("preset: alchemy-free")
		b.spendMonth()
		b.spare.fail(expiredKey)
		time.Sleep(time.Minute) // virtual: the first account's trial is due
		if r := b.post(batch(about(sendRaw, 0), about(getBalance, 0))); r.Status != http.StatusTooManyRequests {
			t.Errorf("got %v, want 429", r)
		}
	})
}
