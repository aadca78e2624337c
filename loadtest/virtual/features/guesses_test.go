package features

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

const (
	dayLimit   = 60
	countedDay = `
rate_limit: {}
proxy: {cache_size: 0}
plans:
  daily:
    windows: {day: {limit: 60, per: day}}
    counters: [{window: day, limit: Day-Limit, remaining: Day-Remaining}]
providers:
  api: {upstream: %q, plan: daily, retry: {times: 0}}
`
)

// countingProvider states what is left of its day. It responds with the status in the query.
type countingProvider struct {
	lag           time.Duration
	billsFailures bool
	hidesLimit    bool

	mu    sync.Mutex
	bills []time.Time
}

func (p *countingProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	code, _ := strconv.Atoi(r.URL.Query().Get("status"))
	p.mu.Lock()
	defer p.mu.Unlock()
	if code == http.StatusOK || p.billsFailures {
		p.bills = append(p.bills, time.Now())
	}
	remaining := dayLimit
	for _, at := range p.bills {
		if time.Since(at) >= p.lag {
			remaining--
		}
	}
	if code < 500 {
		w.Header().Set("Day-Remaining", strconv.Itoa(max(remaining, 0)))
	}
	if code < 500 && !p.hidesLimit {
		w.Header().Set("Day-Limit", strconv.Itoa(dayLimit))
	}
	w.WriteHeader(code)
}

func (p *countingProvider) billed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.bills)
}

// countedCluster sends its requests to each node in turn.
type countedCluster struct {
	*e2e.Cluster
	urls []string
	sent int
}

func (c *countedCluster) send(requests, code int) {
	for range requests {
		c.sent++
		c.Client.Get(fmt.Sprintf("%s/%d?status=%d", c.urls[c.sent%len(c.urls)], c.sent, code))
		time.Sleep(200 * time.Millisecond) // virtual
	}
}

func (c *countedCluster) day() status.Window {
	time.Sleep(3 * time.Second) // virtual
	if c.Controller != nil {
		return c.Controller.Status().Providers["api"].Accounts[0].Windows[0]
	}
	return c.Nodes[0].Status().Providers["api"].Accounts[0].Windows[0]
}

// crash kills the first node, and the controller too if that has no other.
func (c *countedCluster) crash() {
	c.CrashNode(0)
	if c.Controller != nil && len(c.Nodes) == 1 {
		c.CrashController()
		mustStart(c.Cluster, c.StartController())
	}
	mustStart(c.Cluster, c.RestartNode(0))
	if c.Controller != nil {
		c.Converged(len(c.Nodes))
	}
}

func inEachLayout(t *testing.T, name string, test func(t *testing.T, start func(p *countingProvider) *countedCluster)) {
	for layout, nodes := range map[string]int{"standalone": 1, "run": 1, "three nodes": 3} {
		e2e.RunVirtual(t, name+", "+layout, func(t *testing.T) {
			test(t, func(p *countingProvider) *countedCluster {
				yaml := fmt.Sprintf(countedDay, e2e.NewServer(t, p).URL)
				c := &countedCluster{}
				if layout == "standalone" {
					c.Cluster = e2e.Start(t, nodes, yaml)
				} else {
					c.Cluster = e2e.Start(t, nodes, yaml, e2e.Controlled)
				}
				c.urls = c.URLs("/api")
				time.Sleep(15 * time.Second) // virtual; counts just after a boundary are ignored
				return c
			})
		})
	}
}

func TestTheProvidersCountSettlesGuesses(t *testing.T) {
	for name, guess := range map[string]func(c *countedCluster){
		"an outage":             func(c *countedCluster) { c.send(4, http.StatusServiceUnavailable) },
		"throttled requests":    func(c *countedCluster) { c.send(2, http.StatusTooManyRequests) },
		"a crash":               (*countedCluster).crash,
		"an outage and a crash": func(c *countedCluster) { c.send(3, http.StatusBadGateway); c.day(); c.crash() },
	} {
		inEachLayout(t, name, func(t *testing.T, start func(p *countingProvider) *countedCluster) {
			p := &countingProvider{}
			c := start(p)
			c.send(dayLimit-12, http.StatusOK)
			guess(c)
			time.Sleep(12 * time.Second) // virtual
			c.send(1, http.StatusOK)
			if w := c.day(); int(w.Used) != p.billed() || w.Unaccounted != 0 {
				t.Errorf("%d are billed: %+v", p.billed(), w)
			}
			c.send(20, http.StatusOK)
			if p.billed() != dayLimit {
				t.Errorf("%d of %d are billed: %+v", p.billed(), dayLimit, c.day())
			}
		})
	}
}

// The traffic never pauses, so each count may lack recent requests.
func TestCountsSettleFailuresInSteadyTraffic(t *testing.T) {
	for name, row := range map[string]struct {
		lag                       time.Duration
		billsFailures, hidesLimit bool
		want                      int
	}{
		"free failures":                 {want: dayLimit},
		"billed failures":               {billsFailures: true, want: dayLimit},
		"billed failures, counted late": {billsFailures: true, lag: 9 * time.Second, want: dayLimit},
		"no stated limit":               {hidesLimit: true, want: dayLimit - 4},
	} {
		inEachLayout(t, name, func(t *testing.T, start func(p *countingProvider) *countedCluster) {
			p := &countingProvider{lag: row.lag, billsFailures: row.billsFailures, hidesLimit: row.hidesLimit}
			c := start(p)
			c.send(4, http.StatusServiceUnavailable)
			c.send(dayLimit+10, http.StatusOK)
			if p.billed() != row.want {
				t.Errorf("%d are billed, want %d: %+v", p.billed(), row.want, c.day())
			}
		})
	}
}

func TestACountFreesTheStockOfADeadNodeOnly(t *testing.T) {
	for name, row := range map[string]struct {
		fault func(c *e2e.Cluster)
		freed bool
	}{
		"crashed": {func(c *e2e.Cluster) { c.CrashNode(0) }, true},
		"cut off": {func(c *e2e.Cluster) { c.Link(0).Cut() }, false},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			p := &countingProvider{}
			c := &countedCluster{Cluster: e2e.Start(t, 3, fmt.Sprintf(countedDay, e2e.NewServer(t, p).URL), e2e.Controlled)}
			all := c.URLs("/api")
			c.urls = all
			c.send(6, http.StatusOK)
			row.fault(c.Cluster)
			time.Sleep(80 * time.Second) // virtual
			c.urls = all[1:]
			c.send(dayLimit, http.StatusOK)
			if !row.freed {
				c.urls = all[:1]
				c.send(dayLimit, http.StatusOK)
			}
			if p.billed() != dayLimit {
				t.Errorf("%d of %d are billed: %+v", p.billed(), dayLimit, c.day())
			}
		})
	}
}
