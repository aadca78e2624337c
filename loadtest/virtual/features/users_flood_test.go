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

// startWithSpentUser has one cached response, which is fresh for maxAge seconds and may then be served stale.
func startWithSpentUser(t *testing.T, perIP string, maxAge int) (served func(user string, count int, gap time.Duration) int) {
	upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", fmt.Sprintf("max-age=%d, stale-if-error=600", maxAge))
	}))
	c := e2e.Start(t, 3, fmt.Sprintf("rate_limit: {per_ip: %s}\nproxy: {cache_size: 16MiB}\nproviders: {api: {upstream: %q, cache_mode: default, per_user: {rate: 1/h, burst: 1}}}", perIP, upstream.URL), e2e.Controlled)
	served = func(user string, count int, gap time.Duration) int {
		var open sync.WaitGroup
		var n atomic.Int64
		for i := range count {
			open.Go(func() {
				id := user
				if user == "others" {
					id = fmt.Sprint(i)
				}
				if response, _ := c.Client.Try(http.MethodGet, c.URL(i%3)+"/api/"+id, "", "X-Forwarded-User", id); response.Status == http.StatusOK {
					n.Add(1)
				}
			})
			time.Sleep(gap) // virtual
		}
		open.Wait()
		return int(n.Load())
	}
	time.Sleep(2 * time.Second) // virtual
	served("spent", 3, 2*time.Second)
	return served
}

func TestStaleCopiesLeavePerIPToOthers(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		served := startWithSpentUser(t, "{rate: 100, burst: 200, max_wait: 5s}", 1)
		var flood sync.WaitGroup
		flood.Go(func() { served("spent", 2500, time.Second/250) })
		if n := served("others", 60, time.Second/6); n != 60 {
			t.Errorf("%d of 60 other users were served", n)
		}
		flood.Wait()
	})
}

func TestSpentUserDoesNotLoosenPerIP(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const allowed, burstsOfOtherNodes = 40 + 10*20, 2 * 40
		if n := startWithSpentUser(t, "{rate: 20, burst: 40}", 600)("spent", 800, time.Second/80); n < allowed-40 || n > allowed+burstsOfOtherNodes {
			t.Errorf("%d hits were served, and per_ip allows %d", n, allowed)
		}
	})
}

// Other nodes learn of a request only when it has ended.
func TestExcessGrowsWithTheResponseTime(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const nodes, allowance = 3, 10
		upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			time.Sleep(time.Second) // virtual
		}))
		c := e2e.Start(t, nodes, fmt.Sprintf("rate_limit: {}\nproviders: {api: {upstream: %q, per_user: {rate: 1/h, burst: %d}}}", upstream.URL, allowance), e2e.Controlled)
		time.Sleep(2 * time.Second) // virtual
		for _, perSecond := range []int{1, 3, 10} {
			var served atomic.Int64
			e2e.Together(3*allowance, func(i int) {
				time.Sleep(time.Duration(i) * time.Second / time.Duration(perSecond)) // virtual
				url := fmt.Sprint(c.URL(i%nodes), "/api/", perSecond, "/", i)
				if response, _ := c.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", fmt.Sprint(perSecond)); response.Status == http.StatusOK {
					served.Add(1)
				}
			})
			excess, bound := int(served.Load())-allowance, nodes-1+perSecond*12/10
			t.Logf("%d a second: %d beyond the allowance", perSecond, excess)
			if excess < 0 || excess > bound {
				t.Errorf("the bound is %d", bound)
			}
		}
	})
}
