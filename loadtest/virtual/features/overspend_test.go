package features

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const smallBudget = `
rate_limit: {}
providers:
  ai: {preset: openai, upstream: "%s/v1", auth: {type: none}, max_wait: 20s}
callers:
  anonymous: {budgets: {ai: {month: {limit: 50k, per: month}}}}
`

// Forty requests whose estimate exceeds the whole budget arrive while the links to NATS stall. The
// manual allows one request beyond the limit, and the budget has to be usable to its end.
func TestBudgetHoldsWhileLinksStall(t *testing.T) {
	const limit, cost = 50_000, 15_000
	for _, seed := range []uint64{31, 34, 37, 45} { // In these, a node returns with too low a figure for the rest.
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			e2e.Virtual(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 1))
				upTo := func(most time.Duration) time.Duration { return time.Duration(random.Int64N(int64(most))) }
				latency := upTo(time.Second)
				var billed atomic.Int64
				provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					io.Copy(io.Discard, r.Body)
					t.Logf("%s: billed %d", time.Now().Format("04:05.000"), billed.Add(cost))
					time.Sleep(latency) // virtual
					w.Header().Set("Content-Type", "application/json")
					fmt.Fprintf(w, `{"usage":{"prompt_tokens":10,"completion_tokens":%d}}`, cost-10)
				}))
				c := e2e.Start(t, 3, fmt.Sprintf(smallBudget, provider.URL), e2e.Controlled)
				chat := func(node int) e2e.Answer {
					return c.Client.Send("POST", c.URL(node%3)+"/ai/chat/completions", `{"max_tokens":64000}`)
				}
				var events sync.WaitGroup
				after := func(delay time.Duration, do func()) {
					events.Go(func() {
						time.Sleep(delay) // virtual
						do()
					})
				}
				for node := range 3 {
					var at time.Duration
					for range 4 {
						at += upTo(2 * time.Second)
						after(at, c.Link(node).Hold)
						at += upTo(3 * time.Second)
						after(at, c.Link(node).Heal)
					}
				}
				for i := range 40 {
					after(upTo(3*time.Second), func() { chat(i) })
				}
				events.Wait()
				c.Converged(3)
				for node := 0; billed.Load() < limit; node++ {
					if a := chat(node); a.Status != http.StatusOK {
						t.Fatalf("refused after %d tokens: %s", billed.Load(), a.Body)
					}
				}
				if billed.Load() > limit+cost {
					t.Errorf("%d tokens were billed, want at most %d", billed.Load(), limit+cost)
				}
			})
		})
	}
}
