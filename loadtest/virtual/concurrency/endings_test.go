package concurrency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

const noBreaker = "circuit_breaker: {failure_threshold: 1000}\n"

func TestNoEndingExceedsOrLeaks(t *testing.T) { checkEndings(t, 0, 4) }

func TestNoEndingExceedsOrLeaksAtMoreSeeds(t *testing.T) {
	e2e.Slow(t)
	checkEndings(t, 4, 24)
}

func checkEndings(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		e2e.RunVirtual(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			nodes, most := []int{0, 1, 3, 10}[seed%4], 1+r.IntN(6)
			s := start(t, nodes, fmt.Sprintf("max_concurrent: %d, timeout: {read: 1s}", most), noBreaker+pick(r, unlimited, "rate_limit: {per_provider: {api: {rate: 3, burst: 10}}}"))
			var load sync.WaitGroup
			for i := range 80 {
				path := pick(r, "stream", "flaky", "model/ok", "model/reset", "model/broken", "model/stalled", "model/endless-error")
				takes := time.Duration(r.IntN(400)) * time.Millisecond
				if path == "model/ok" {
					takes *= 5 // Half of these time out.
				}
				url := s.url(r.IntN(30), path, takes)
				method, timeout := pick(r, http.MethodGet, http.MethodPost), pick(r, 100*time.Millisecond, 2*time.Second, time.Minute)
				load.Go(func() { s.send(method, url, timeout, "") })
				time.Sleep(time.Duration(r.IntN(300)) * time.Millisecond) // virtual
				switch {
				case i == 50:
					s.restart(r.IntN(len(s.Nodes)))
				case i%20 == 10 && nodes > 0:
					s.set(fmt.Sprintf(`%d, "max_wait": "%dms"`, most, 5000+i))
				}
			}
			load.Wait()
			time.Sleep(8 * time.Second) // virtual
			if peak := s.takePeak(); peak > most {
				t.Errorf("%d were open, want at most %d", peak, most)
			}
			s.expect(most, s.burst(most, "last", 900*time.Millisecond, time.Minute), most)
		})
	}
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (s *site) takePeak() (peak int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	peak, s.peak = s.peak, s.open
	return peak
}

func (s *site) restart(node int) {
	if err := s.Nodes[node].Stop(context.Background()); err != nil {
		s.t.Error(err)
	}
	if err := s.RestartNode(node); err != nil {
		s.t.Error(err)
	}
}

func TestStoppingNodeKeepsItsOpenRequests(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"the caller waits": time.Minute, "the caller has left": time.Second / 2} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			s := start(t, 2, "max_concurrent: 1, max_wait: 30s", unlimited)
			var load sync.WaitGroup
			first, second := s.url(0, "first", 5*time.Second), s.url(1, "second", time.Second)
			load.Go(func() { s.get(first, timeout, "") })
			time.Sleep(time.Second) // virtual
			load.Go(func() { s.expect(1, map[int]int{s.get(second, time.Minute, ""): 1}, 1) })
			s.restart(0)
			load.Wait()
		})
	}
}

func TestDrainingNodeThatLosesNATSKeepsItsOpenRequests(t *testing.T) {
	for name, c := range map[string]struct {
		rest           string
		outage, within time.Duration
	}{
		"for a moment":    {"", 3 * time.Second, 13 * time.Second},
		"for good":        {"", time.Hour, 61 * time.Second},
		"with lost_after": {"cluster: {lost_after: 20s}", time.Hour, 21 * time.Second},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			s := start(t, 2, "max_concurrent: 1, max_wait: 1m, timeout: {read: 1m}", unlimited+c.rest)
			var load sync.WaitGroup
			defer load.Wait()
			load.Go(func() { s.get(s.url(0, "first", 12*time.Second), time.Minute, "") })
			time.Sleep(time.Second) // virtual
			load.Go(func() { _ = s.Nodes[0].Stop(t.Context()) })
			time.Sleep(time.Second) // virtual
			s.Link(0).Cut()
			defer time.AfterFunc(c.outage, s.Link(0).Heal).Stop()
			time.Sleep(time.Second) // virtual
			s.expect(1, map[int]int{s.get(s.url(1, "second", 0), c.within, ""): 1}, 1)
		})
	}
}

func TestCrashedNodeFreesItsOpenRequests(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 2, "max_concurrent: 1, max_wait: 2s", unlimited)
		var load sync.WaitGroup
		defer load.Wait()
		load.Go(func() { s.get(s.url(0, "model/ok", 12*time.Second), time.Minute, "") })
		time.Sleep(time.Second) // virtual
		s.CrashNode(0)
		s.expect(1, map[int]int{s.get(s.url(1, "second", 0), time.Minute, ""): 1}, 1)
	})
}

func TestAbandonedRequestKeepsOthersOutForFiveToEightSeconds(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		for path, takes := range map[string]time.Duration{"model/ok": time.Minute, "model/stalled": 6500 * time.Millisecond} {
			e2e.RunVirtual(t, method+" "+path, func(t *testing.T) {
				s := start(t, 0, "max_concurrent: 1, max_wait: 30s", unlimited)
				time.Sleep(50 * time.Millisecond) // virtual; just after a sweep
				s.send(method, s.url(0, path, takes), 10*time.Millisecond, "")
				left := time.Now()
				s.expect(1, s.burst(1, "next", 0, time.Minute), 1)
				if took := time.Since(left); took < 5*time.Second || took > 8*time.Second {
					t.Errorf("the next request has waited %s", took)
				}
			})
		}
	}
}

func TestStreamsThatTheCallerClosesEarlyNeedNoMaxWait(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 0, "max_concurrent: 1", unlimited)
		for i := range 20 {
			if status := s.get(s.url(0, fmt.Sprint("stream", i), time.Second/2), 460*time.Millisecond, ""); status != 0 {
				t.Errorf("stream %d: status %d", i, status)
			}
		}
	})
}

func TestWaitForOneWindowBlocksNobody(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 0, "max_concurrent: 4, max_wait: 30s, plan: p", unlimited+`plans:
  p:
    windows: {day: {limit: 1000, per: day}, search: {limit: 1, per: 2s}}
    costs: [{path: "/search/*", cost: 1}, {path: "*", cost: 1, search: 0}]`)
		var load sync.WaitGroup
		load.Go(func() { s.burst(14, "search/", 50*time.Millisecond, time.Minute) })
		statuses := s.steadily(20, 60*time.Millisecond, func(i int) string { return s.url(0, fmt.Sprint(i), 50*time.Millisecond) })
		load.Wait()
		if statuses[http.StatusOK] != 20 || len(s.received) != 34 {
			t.Errorf("the statuses are %v, and the provider has received %d", statuses, len(s.received))
		}
	})
}

// steadily sends two requests a second, and counts the statuses.
func (s *site) steadily(count int, timeout time.Duration, url func(i int) string) map[int]int {
	statuses := map[int]int{}
	e2e.Together(count, func(i int) {
		time.Sleep(time.Duration(i) * time.Second / 2) // virtual
		status := s.get(url(i), timeout, "")
		s.mu.Lock()
		defer s.mu.Unlock()
		statuses[status]++
	})
	return statuses
}

func TestLostAfterGivesEachNodeAPart(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 3, "max_concurrent: 12", unlimited+lostAfter)
		e2e.Together(13, func(i int) {
			if i > 0 {
				s.get(s.url(0, fmt.Sprint(i), 8*time.Second), time.Minute, "")
				return
			}
			time.Sleep(time.Second) // virtual
			s.CrashController()
			time.Sleep(3 * time.Second) // virtual
			s.expect(20, s.burst(15, "beside", time.Second/2, time.Minute), 15)
		})
		s.takePeak()
		s.expect(12, s.burst(30, "after", time.Second, time.Minute), 30)
		s.CrashNode(1)
		rig.Must(t, s.RestartNode(1))
		s.expect(1, s.steadily(6, time.Minute, func(i int) string { return s.url(1, fmt.Sprint(i), time.Millisecond) }), 6)
	})
}
