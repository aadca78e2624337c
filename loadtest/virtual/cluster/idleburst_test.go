package cluster

import (
	"fmt"
	"maps"
	"net/http"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// sendBurst spreads simultaneous requests over the first nodes. It returns how many were served, and
// the longest time that a refusal took.
func sendBurst(t *testing.T, c *e2e.Cluster, requests, nodes int, header http.Header) (served int, slowestRefusal time.Duration) {
	var mu sync.Mutex
	var all sync.WaitGroup
	start := time.Now()
	for i := range requests {
		all.Go(func() {
			request, _ := http.NewRequest(http.MethodPost, c.URL(i%nodes)+"/api/", nil)
			maps.Copy(request.Header, header)
			response, err := c.Client.Do(request)
			if err != nil {
				t.Error(err)
				return
			}
			response.Body.Close()
			mu.Lock()
			defer mu.Unlock()
			if response.StatusCode == 200 {
				served++
			} else {
				slowestRefusal = max(slowestRefusal, time.Since(start))
			}
		})
	}
	all.Wait()
	return served, slowestRefusal
}

func startIdleLimit(t *testing.T, nodes int, limit string) *e2e.Cluster {
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	c := e2e.Start(t, nodes, fmt.Sprintf("providers: {api: {upstream: %q}}\nrate_limit: {%s}", upstream.URL, limit), e2e.Controlled)
	time.Sleep(10 * time.Second) // virtual
	return c
}

func TestIdleLimitServesItsBurst(t *testing.T) {
	for _, row := range []struct {
		limit        string
		nodes, burst int
	}{
		{"per_provider: {api: {rate: 20, burst: 20}}", 3, 20},
		{"per_provider: {api: {rate: 2, burst: 20}}", 3, 20},
		{"per_provider: {api: {rate: 10, burst: 100}}", 5, 100},
		{"per_provider: {api: {rate: 60, burst: 60}}", 10, 60},
		{"global: {rate: 20, burst: 40}", 3, 40},
	} {
		e2e.RunVirtual(t, row.limit, func(t *testing.T) {
			c := startIdleLimit(t, row.nodes, row.limit)
			for _, nodes := range []int{1, row.nodes, 2} {
				if served, _ := sendBurst(t, c, row.burst, nodes, nil); served != row.burst {
					t.Errorf("%d of %d were served at %d nodes", served, row.burst, nodes)
				}
				time.Sleep(15 * time.Second) // virtual
			}
		})
	}
}

func TestOnlyBurstsWaitForOtherNodes(t *testing.T) {
	e2e.RunVirtual(t, "three nodes", func(t *testing.T) {
		const roundTrip = 40 * time.Millisecond
		c := startIdleLimit(t, 3, "per_provider: {api: {rate: 20, burst: 20}}")
		if served, slowest := sendBurst(t, c, 20, 1, http.Header{"X-Proxy-Max-Wait": {"0"}}); served == 20 || slowest > roundTrip {
			t.Errorf("with X-Proxy-Max-Wait: 0, %d were served, and a refusal took %v", served, slowest)
		}
		for round := range 60 {
			if _, slowest := sendBurst(t, c, 9, 3, nil); round >= 10 && slowest > roundTrip {
				t.Errorf("in round %d of an overload, a refusal took %v", round, slowest)
			}
			time.Sleep(100 * time.Millisecond) // virtual
		}
	})
}
