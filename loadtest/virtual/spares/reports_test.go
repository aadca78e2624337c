package spares

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// These tests are about what the node's own requests for heads must not cost the callers.

func TestReportsGoAheadOfQueuedCallers(t *testing.T) {
	onOneAndThree(t, "", func(_ *testing.T, b *bench) {
		b.setBlockTime(2 * sec)
		b.startWith(withoutPlan+", plan: ten-a-second, max_wait: 60s", account("spare", "ten-a-second", b.spare))
		b.wantServed(withWorkers(90, 270, b.waiting(patient).balance)...)
	})
}

const withoutPlan = "protocol: jsonrpc, auth: {type: bearer}"

func TestFailedReportsOpenNoBreaker(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.setBlockTime(2 * sec)
		b.spare.fail(unavailable)
		b.start(withoutPlan + ", plan: daily")
		recovery := time.Now().Add(2500 * ms)
		b.first.failIf(unavailable, func(c call) bool { return c.at.Before(recovery) })
		b.wantServed(every(sec, 12, b.waiting(patient).balance)[3:]...)
	})
}

func TestSlowReadsCauseFewReports(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.delays = map[string]time.Duration{getBalance: 2500 * ms}
		b.start(withoutPlan + ", plan: daily")
		b.wantServed(withWorkers(1, 50, b.waiting(patient).balance)...)
		if reports := polledHeads(b.first); reports > 6 {
			t.Errorf("two minutes of slow reads caused %d reports", reports)
		}
	})
}

func TestHeaderWithAnIDSelectsNoNetwork(t *testing.T) {
	for _, isWrongChain := range []bool{false, true} {
		for _, repeats := range []int{1, 3} {
			run(t, fmt.Sprint(isWrongChain, repeats), 1, func(t *testing.T, b *bench) {
				b.setBlockTime(2 * sec)
				if isWrongChain {
					b.spare.blockTime = 12 * sec // That gives it Ethereum's id.
				}
				b.start(withoutPlan + ", plan: daily")
				read := func(from int) []response {
					return every(200*ms, 30, func(i int) response {
						answer, _ := b.Client.Try(http.MethodPost, b.URL(0)+"/api", about(getBalance, from+i), "X-Job-Id", fmt.Sprint((from+i)/repeats))
						return response{Answer: answer}
					})
				}
				b.wantServed(read(0)...)
				b.wantServed(read(30)...)
				b.first.fail(unavailable)
				served := 30 - len(unserved(read(60)))
				if want := map[bool]int{false: 30, true: 0}[isWrongChain]; served != want {
					t.Errorf("%d reads were served, want %d", served, want)
				}
				if reports := polledHeads(b.spare); repeats == 1 && reports > 10 {
					t.Errorf("the spare got %d requests for its head", reports)
				}
			})
		}
	}
}

func TestLogsProveTheHistoryOfASpareWithoutBlockReceipts(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.lag, b.spare.lag = -1_000_000, -1_000_000
		b.spare.fail(unknownMethod, "eth_getBlockReceipts")
		b.spare.fail(serverError, getBlock) // Its timestamps do not fit that height.
		b.start(alchemyPaid)
		b.head()
		b.first.fail(serverError, getLogs)
		b.wantServed(b.post(logsUpTo(500_000, 5, 0)))
	})
}

func TestTimestampsMayCountMilliseconds(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.setBlockTime(sec)
		usual := b.spare.Handler
		b.spare.replaceWith(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(strings.NewReader(string(body)))
			if !strings.Contains(string(body), getBlock) {
				usual.ServeHTTP(w, r)
				return
			}
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"number":"%#x","hash":"0x%064[1]x","timestamp":"%#x"}}`, b.spare.head(), time.Now().UnixMilli())
		}))
		b.start(withoutPlan + ", plan: daily")
		b.wantServed(b.post(about(getBalance, 0)))
		b.first.fail(unavailable)
		b.wantServed(every(sec, 5, b.waiting(patient).balance)...)
	})
}
