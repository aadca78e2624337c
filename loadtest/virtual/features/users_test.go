// These tests check per_user on real nodes and a controller, in virtual time.

package features

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const (
	userBurst   = 20
	siteLatency = 100 * time.Millisecond
)

// site has the providers "hourly" and "minutely", whose users get 20 requests in that time,
// and "tight", whose users get two a day.
type site struct {
	*e2e.Cluster
	t *testing.T

	mu   sync.Mutex
	sent map[string]int // by user
	paid map[string]int
}

func startSite(t *testing.T, nodes int, settings string) *site {
	s := &site{t: t, sent: map[string]int{}, paid: map[string]int{}}
	upstream := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.paid[strings.Split(r.URL.Path, "/")[1]]++
		s.mu.Unlock()
		time.Sleep(siteLatency) // virtual
	}))
	caching := ""
	if strings.Contains(settings, "cache_size") {
		caching = "cache_mode: default,"
	}
	s.Cluster = e2e.Start(t, nodes, settings+fmt.Sprintf(`
providers:
  hourly: {upstream: %[1]q, %[2]s per_user: {rate: 20/h, burst: 20}}
  minutely: {upstream: %[1]q, per_user: {rate: 20/m, burst: 20}}
  tight: {upstream: %[1]q, per_user: {rate: 2/d, burst: 2}}
`, upstream.URL, caching), e2e.Controlled)
	time.Sleep(2 * time.Second) // virtual
	return s
}

// send spreads requests over the nodes in turn, and returns how many of them the provider has received.
func (s *site) send(provider, user string, count int, gap time.Duration) int {
	s.mu.Lock()
	first, before := s.sent[user], s.paid[user]
	s.sent[user] += count
	s.mu.Unlock()
	var open sync.WaitGroup
	for i := first; i < first+count; i++ {
		url := fmt.Sprintf("%s/%s/%s/%d", s.URL(i%len(s.Nodes)), provider, user, i)
		open.Go(func() {
			response, err := s.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", user)
			if err != nil || (response.Status != http.StatusOK && !strings.Contains(response.Body, `"limit":"per_user"`)) {
				s.t.Errorf("%s: %v %s", user, err, response.Body)
			}
		})
		time.Sleep(gap) // virtual
	}
	open.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.paid[user] - before
}

func (s *site) expect(what string, got, least, most int) {
	s.t.Helper()
	s.t.Logf("%d nodes, %s: %d paid", len(s.Nodes), what, got)
	if got < least || got > most {
		s.t.Errorf("%s: %d requests were paid, want %d to %d", what, got, least, most)
	}
}

// A refused request may lead the fetch at its node, and may hold the claim for all nodes.
func TestSpentUserDelaysNobody(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := startSite(t, 3, "rate_limit: {}\nproxy: {cache_size: 16MiB}")
		s.send("hourly", "spent", 40, time.Second/4)
		const keys = 30
		for key := range keys {
			var all sync.WaitGroup
			for i := range 12 {
				url := fmt.Sprintf("%s/hourly/common/%d", s.URL(i%3), key)
				all.Go(func() {
					time.Sleep(time.Duration(i*key) * 20 * time.Microsecond) // virtual
					if i%4 != 3 {
						_, _ = s.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", "spent")
						return
					}
					begin := time.Now()
					response, _ := s.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", fmt.Sprint(key, "-", i))
					if took := time.Since(begin); response.Status != http.StatusOK || took > siteLatency*3/2 {
						t.Errorf("key %d: status %d after %v", key, response.Status, took)
					}
				})
			}
			all.Wait()
		}
		s.expect("common responses", s.paid["common"], keys, keys)
	})
}
