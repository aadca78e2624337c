// Package concurrency tests max_concurrent on real nodes and a controller, in virtual time. The
// provider's own count of open requests is the judge.
package concurrency

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// site has the provider "api". A request's parameter "takes" is its duration there. The provider goes on
// with a request whose connection is closed, unless the path begins with "stream" or "model".
type site struct {
	*e2e.Cluster
	t *testing.T

	mu         sync.Mutex
	open, peak int
	received   []string // paths
}

// start has a standalone node if nodes is 0.
func start(t *testing.T, nodes int, provider, rest string) *site {
	s := &site{t: t}
	s.start(s, nodes, provider, rest)
	return s
}

func (s *site) start(handler http.Handler, nodes int, provider, rest string) {
	upstream := e2e.NewServer(s.t, handler)
	if !strings.Contains(provider, "finish_abandoned_gets") { // The upstream goes on with a cancelled GET, and has no long polls.
		provider = "finish_abandoned_gets: true, " + provider
	}
	s.Cluster = e2e.Start(s.t, max(nodes, 1), fmt.Sprintf("providers: {api: {upstream: %q, %s}}\n%s", upstream.URL, provider, rest), func(o *cluster.Options) {
		if nodes > 0 {
			e2e.Controlled(o)
		}
	}, withMocks)
	time.Sleep(2 * time.Second) // virtual
}

func withMocks(o *cluster.Options) {
	o.RealProviders = true
	o.Lookup = func(name string) (string, bool) { return "token-of-the-caller-" + name, true }
}

const unlimited = "rate_limit: {}\n"

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.open++
	s.peak = max(s.peak, s.open)
	isRepeat := slices.Contains(s.received[max(len(s.received)-50, 0):], r.URL.Path)
	s.received = append(s.received, r.URL.Path)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open--
	}()
	takes, _ := time.ParseDuration(r.URL.Query().Get("takes"))
	if strings.HasPrefix(r.URL.Path, "/stream") {
		w.Header().Set("Content-Type", "text/event-stream")
		for range 10 {
			fmt.Fprint(w, "data: 1\n\n")
			_ = http.NewResponseController(w).Flush()
			select {
			case <-r.Context().Done():
				return
			case <-time.After(takes / 10):
			}
		}
		return
	}
	if strings.HasPrefix(r.URL.Path, "/model") {
		serveModel(w, r, takes)
		return
	}
	time.Sleep(takes) // virtual
	var calls []map[string]any
	if json.NewDecoder(r.Body).Decode(&calls) == nil {
		for i, call := range calls {
			calls[i] = map[string]any{"jsonrpc": "2.0", "id": call["id"], "result": "0x1"}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(calls)
	}
	if strings.HasPrefix(r.URL.Path, "/flaky") && !isRepeat {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// serveModel stops shortly after its connection is closed. The rest of the path names a fault.
func serveModel(w http.ResponseWriter, r *http.Request, takes time.Duration) {
	_, _ = io.Copy(io.Discard, r.Body)
	work := func(d time.Duration) {
		select {
		case <-r.Context().Done():
			time.Sleep(200 * time.Millisecond) // virtual
		case <-time.After(d):
		}
	}
	begin := func(status int) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.WriteHeader(status)
		_ = http.NewResponseController(w).Flush()
	}
	work(takes)
	if r.Context().Err() != nil {
		return
	}
	switch strings.TrimPrefix(r.URL.Path, "/model/") {
	case "reset":
		panic(http.ErrAbortHandler)
	case "broken":
		begin(http.StatusOK)
		panic(http.ErrAbortHandler)
	case "stalled":
		begin(http.StatusOK)
		work(time.Minute)
	case "endless-error":
		begin(http.StatusServiceUnavailable)
		work(time.Minute)
	}
}

func (s *site) url(node int, path string, takes time.Duration) string {
	return fmt.Sprintf("%s/api/%s?takes=%s", s.URL(node%len(s.Nodes)), path, takes)
}

// get returns the status, or 0 if the request has failed or the caller has left after the timeout.
func (s *site) get(url string, timeout time.Duration, caller string) int {
	return s.send(http.MethodGet, url, timeout, caller)
}

func (s *site) send(method, url string, timeout time.Duration, caller string) int {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, method, url, http.NoBody)
	if caller != "" {
		request.Header.Set("X-Proxy-Token", "token-of-the-caller-"+caller)
	}
	response, err := s.Client.Transport.RoundTrip(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return 0
	}
	return response.StatusCode
}

// burst spreads different requests over the nodes, and counts the statuses.
func (s *site) burst(count int, path string, takes, timeout time.Duration) map[int]int {
	statuses := map[int]int{}
	e2e.Together(count, func(i int) {
		status := s.get(s.url(i, fmt.Sprint(path, i), takes), timeout, "")
		s.mu.Lock()
		defer s.mu.Unlock()
		statuses[status]++
	})
	return statuses
}

// expect checks and resets the highest count of open requests.
func (s *site) expect(peak int, statuses map[int]int, served int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peak != peak || statuses[http.StatusOK] != served {
		s.t.Errorf("%d were open and the statuses are %v, want %d open and %d served", s.peak, statuses, peak, served)
	}
	s.peak = s.open
}

// onFleets runs a test on a standalone node, on three nodes, and on clusters of the other sizes.
func onFleets(t *testing.T, test func(t *testing.T, nodes int), others ...int) {
	for _, nodes := range append(others, 0, 3) {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) { test(t, nodes) })
	}
}

func TestBurstsRetriesAndStreamsWait(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 4, max_wait: 30s, retry: {times: 1}", unlimited)
		for _, path := range []string{"plain", "stream"} {
			began := time.Now()
			s.expect(4, s.burst(20, path, time.Second, time.Minute), 20)
			if took := time.Since(began); took > 5200*time.Millisecond {
				t.Errorf("%s: five rounds of a second took %s", path, took)
			}
		}
		e2e.Together(2, func(i int) { s.get(s.url(0, fmt.Sprint("flaky", i), time.Second), time.Minute, "") })
		s.expect(2, nil, 0)
		if len(s.received) != 44 {
			t.Errorf("the provider has received %d requests, want 44", len(s.received))
		}
	}, 1, 10)
}

func TestCallersThatLeaveNeitherExceedNorLeak(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 4, max_wait: 30s", unlimited)
		s.expect(4, s.burst(20, "left", 5*time.Second, 300*time.Millisecond), 0)
		s.expect(4, s.burst(8, "next", time.Second, time.Minute), 8)
		if len(s.received) != 12 {
			t.Errorf("the provider has received %d requests, want 4 of callers that left and 8 others", len(s.received))
		}
		s.expect(4, s.burst(4, "stream", time.Minute, time.Second), 0)
		began := time.Now()
		s.expect(4, s.burst(4, "last", time.Second, time.Minute), 4)
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("requests after abandoned streams took %s", took)
		}
	}, 10)
}

func TestOneRequestAfterAnotherNeedsNoMaxWait(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 0s", unlimited)
		statuses := map[int]int{}
		for i := range 60 {
			statuses[s.get(s.url(i/2, fmt.Sprint([]string{"plain", "stream"}[i%2], i), 100*time.Millisecond), time.Minute, "")]++
		}
		s.expect(1, statuses, 60)
		statuses = s.burst(20, "burst", 5*time.Second, time.Second)
		s.expect(1, statuses, 0)
		if statuses[http.StatusTooManyRequests] != 19 {
			t.Errorf("within a second the statuses are %v, want 19 refusals", statuses)
		}
	}, 10)
}

func TestRefusalComesAtMaxWait(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 1s", unlimited)
		e2e.Together(2, func(i int) {
			time.Sleep(time.Duration(i) * time.Second) // virtual
			began := time.Now()
			status := s.get(s.url(i, fmt.Sprint(i), 5*time.Second), time.Minute, "")
			if took := time.Since(began); i == 1 && (status != http.StatusTooManyRequests || took.Round(20*time.Millisecond) != time.Second) {
				t.Errorf("status %d after %s", status, took)
			}
		})
	})
}

// The checks of both upstreams start while the request that needs them is open.
func TestSpareOnAnotherChainIsFound(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		upstream := func(chainID string, status int) string {
			return e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var call struct {
					ID     json.RawMessage
					Method string
				}
				_ = json.NewDecoder(r.Body).Decode(&call)
				time.Sleep(50 * time.Millisecond) // virtual
				w.Header().Set("Content-Type", "application/json")
				if call.Method != "eth_chainId" {
					w.WriteHeader(status)
				}
				fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":%q}`, call.ID, chainID)
			})).URL
		}
		c := e2e.Start(t, 1, fmt.Sprintf(unlimited+`plans: {p: {windows: {day: {limit: 1000, per: day}}}}
providers:
  api: {upstream: %q, max_concurrent: 1, max_wait: 5s, protocol: jsonrpc, jsonrpc: {chain: evm}, plan: p, auth: {type: bearer},
    order: [first], accounts: {first: {keys: [{value_env: A}]}, spare: {upstream: %q, keys: [{value_env: B}]}}}`,
			upstream("0x1", http.StatusServiceUnavailable), upstream("0x89", http.StatusOK)), withMocks)
		for i := range 3 {
			a := c.Client.Send(http.MethodPost, c.URL(0)+"/api/", fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"eth_gasPrice","params":[%d]}`, i))
			if a.Status != http.StatusServiceUnavailable || strings.Contains(a.Body, "0x89") {
				t.Errorf("%d %s", a.Status, a.Body)
			}
		}
	})
}

func TestHitsAndMergedRequestsAreNotCounted(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 0, "max_concurrent: 1, cache_ttl: 1m", unlimited)
		statuses, _ := s.Client.Burst(10, http.MethodGet, s.url(0, "same", time.Second))
		go s.get(s.url(0, "slow", 5*time.Second), time.Minute, "")
		time.Sleep(time.Second) // virtual
		statuses[s.get(s.url(0, "same", time.Second), time.Minute, "")]++
		s.expect(1, statuses, 11)
		time.Sleep(25 * time.Second) // virtual
	})
}

func TestEqualRequestsWaitAsOne(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 0, "max_concurrent: 1, max_wait: 30s, cache_ttl: 1m", unlimited)
		go s.get(s.url(0, "slow", 9*time.Second), time.Minute, "")
		time.Sleep(time.Second) // virtual
		statuses, _ := s.Client.Burst(10, http.MethodGet, s.url(0, "same", time.Second))
		s.expect(1, statuses, 10)
		if len(s.received) != 2 {
			t.Errorf("the provider has received %v", s.received)
		}
	})
}

func TestPartsOfBatchesTakeTurns(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 30s, protocol: jsonrpc, plan: p, auth: {type: none}",
			unlimited+"plans: {p: {windows: {second: {limit: 5, per: 1s, shape: bucket}}}}")
		var calls []string
		for id := range 12 {
			calls = append(calls, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_getBalance","params":[%[1]d]}`, id))
		}
		e2e.Together(3, func(i int) {
			a, err := s.Client.Try(http.MethodPost, s.url(i, "rpc", 200*time.Millisecond), "["+strings.Join(calls, ",")+"]", "Content-Type", "application/json")
			if err != nil || strings.Count(a.Body, `"result"`) != len(calls) {
				t.Errorf("%v %d %s", err, a.Status, a.Body)
			}
		})
		s.expect(1, nil, 0)
	})
}

func TestRefusedRequestsCostNoQuota(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 1s, plan: p, auth: {type: none}", unlimited+"plans: {p: {windows: {day: {limit: 5, per: day}}}}")
		s.expect(1, s.burst(20, "burst", 5*time.Second, time.Minute), 1)
		s.expect(1, s.burst(6, "rest", time.Millisecond, time.Minute), 4)
	})
}

func TestRateAndConcurrencyTogether(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 4, max_wait: 30s", "rate_limit: {per_provider: {api: {rate: 10, burst: 10}}}")
		s.expect(4, s.burst(200, "burst", 390*time.Millisecond, time.Minute), 200)
	})
}

const callers = `callers:
  checkout: {tokens: [{value_env: checkout}], priority: high}
  backfill: {tokens: [{value_env: backfill}], priority: low}
  small: {tokens: [{value_env: small}], budgets: {api: {minute: {limit: 1, per: 10s, shape: bucket}}}}
`

func TestHighPriorityComesFirst(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 60s", unlimited+callers)
		e2e.Together(24, func(i int) {
			caller := "backfill"
			if i >= 20 {
				caller = "checkout"
				time.Sleep(1500 * time.Millisecond) // virtual
			}
			s.get(s.url(i, caller, time.Second)+fmt.Sprint("&i=", i), time.Minute, caller)
		})
		if want := slices.Repeat([]string{"/checkout"}, 4); len(s.received) != 24 || !slices.Equal(s.received[2:6], want) {
			t.Errorf("the order is %v", s.received)
		}
	}, 10)
}

func TestWaitForOwnBudgetBlocksNobody(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := start(t, nodes, "max_concurrent: 1, max_wait: 60s", unlimited+callers)
		e2e.Together(5, func(i int) {
			if i > 0 {
				s.get(s.url(i, fmt.Sprint("small", i), time.Millisecond), time.Minute, "small")
				return
			}
			time.Sleep(2 * time.Second) // virtual
			s.expect(1, map[int]int{s.get(s.url(0, "other", time.Millisecond), time.Second, "backfill"): 1}, 1)
		})
	})
}

func TestChangeAtRunTime(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 3, "max_concurrent: 2, max_wait: 60s", unlimited)
		var load sync.WaitGroup
		load.Go(func() { s.burst(100, "burst", time.Second, time.Minute) })
		for _, step := range []struct {
			value string
			peak  int
		}{{"2", 2}, {"8", 8}, {"1", 1}} {
			s.set(step.value)
			time.Sleep(1500 * time.Millisecond) // virtual
			s.takePeak()
			time.Sleep(2 * time.Second) // virtual
			s.expect(step.peak, nil, 0)
		}
		s.set("null")
		began := time.Now()
		load.Wait()
		if len(s.received) != 100 || time.Since(began) > 2*time.Second {
			t.Errorf("%d requests are sent %s after the removal", len(s.received), time.Since(began))
		}
	})
}

func (s *site) set(value string) {
	a, err := s.Client.Try(http.MethodPatch, s.ControlURL()+"/api/v1/config", `{"providers":{"api":{"max_concurrent":`+value+`}}}`, "Content-Type", "application/merge-patch+json")
	if err != nil || a.Status/100 != 2 {
		s.t.Errorf("%v %d %s", err, a.Status, a.Body)
	}
}
