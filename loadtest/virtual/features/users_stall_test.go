package features

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// Requests that wait for one slow response end together. That is no burst at per_ip.
func TestMergedRequestsAreNoBurst(t *testing.T) {
	for name, setting := range map[string]string{"without": "", "with": ", per_user: {rate: 100/d, burst: 30}"} {
		for _, stall := range []time.Duration{5 * time.Second, 10 * time.Second, 25 * time.Second} {
			t.Run(fmt.Sprint(name, "/", stall), func(t *testing.T) {
				e2e.Virtual(t, func(t *testing.T) {
					upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
						time.Sleep(stall) // virtual
						w.Header().Set("Cache-Control", "max-age=600")
					}))
					c := e2e.Start(t, 3, fmt.Sprintf("rate_limit: {per_ip: {rate: 100, burst: 200, max_wait: 5s}}\nproxy: {cache_size: 16MiB}\nproviders: {api: {upstream: %q, cache_mode: default%s}}", upstream.URL, setting), e2e.Controlled)
					time.Sleep(2 * time.Second) // virtual
					var open sync.WaitGroup
					var refused, late atomic.Int64
					const gap = time.Second / 60
					count := int((stall + 20*time.Second) / gap)
					for i := range count {
						open.Go(func() {
							begin := time.Now()
							response, _ := c.Client.Try(http.MethodGet, c.URL(i%3)+"/api/markets", "", "X-Forwarded-User", fmt.Sprint(i))
							if response.Status != http.StatusOK {
								refused.Add(1)
							} else if time.Duration(i)*gap > stall && time.Since(begin) > time.Second {
								late.Add(1)
							}
						})
						time.Sleep(gap) // virtual
					}
					open.Wait()
					if refused.Load() > 0 || late.Load() > 0 {
						t.Errorf("of %d requests, %d were refused, and %d cache hits took over a second", count, refused.Load(), late.Load())
					}
				})
			})
		}
	}
}
