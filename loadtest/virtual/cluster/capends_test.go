package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// statedMonth is Zerion's preset before an upstream that states and enforces a month of its own.
type statedMonth struct {
	*e2e.Cluster
	// limit is 0 for a plan without a month.
	limit, billed, requests atomic.Int64
	key                     atomic.Int64
	// fixed replaces the upstream's behaviour.
	fixed atomic.Pointer[http.HandlerFunc]
}

func (m *statedMonth) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if fixed := m.fixed.Load(); fixed != nil {
		fixed.ServeHTTP(w, r)
		return
	}
	limit := m.limit.Load()
	if limit == 0 {
		return
	}
	code := http.StatusTooManyRequests
	if m.billed.Load() < limit {
		code = http.StatusOK
		m.billed.Add(1)
	}
	w.Header().Set("RateLimit-Org-Month-Limit", fmt.Sprint(limit))
	w.Header().Set("RateLimit-Org-Month-Remaining", fmt.Sprint(limit-m.billed.Load()))
	w.WriteHeader(code)
}

func eachStatedMonth(t *testing.T, name string, test func(t *testing.T, m *statedMonth)) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(name, "/", nodes), func(t *testing.T) {
			m := &statedMonth{}
			document := fmt.Sprintf(`providers: {zerion: {preset: zerion-developer, upstream: %q}}`, e2e.NewServer(t, m).URL)
			m.Cluster = e2e.Start(t, nodes, document, func(o *cluster.Options) {
				o.RealProviders = true
				o.Lookup = func(name string) (string, bool) {
					if name != "ZERION_API_KEY" {
						return "", false
					}
					return fmt.Sprint("key-number-", m.key.Load()), true
				}
				if nodes > 1 {
					e2e.Controlled(o)
				}
			})
			test(t, m)
		})
	}
}

// send sends requests a second apart, to each node in turn.
func (m *statedMonth) send(count int) (served int, lastBody string) {
	for i := range count {
		time.Sleep(time.Second) // virtual
		response := m.Client.Get(fmt.Sprint(m.URL(i%len(m.Nodes)), "/zerion/v1/chains?n=", m.requests.Add(1)))
		if response.Status == http.StatusOK {
			served++
		}
		lastBody = response.Body
	}
	return served, lastBody
}

func (m *statedMonth) spend(t *testing.T, requests int) {
	t.Helper()
	m.limit.Store(5)
	served, refusal := m.send(requests)
	if served != 5 || !strings.Contains(refusal, "apiproxy accounts resume") {
		t.Fatalf("%d of a month of 5 were served, and the refusal is %s", served, refusal)
	}
}

func (m *statedMonth) expectService(t *testing.T) {
	t.Helper()
	served, body := m.send(6)
	if served != 6 {
		t.Errorf("%d of 6 were served; the last response is %s", served, body)
	}
}

func TestTrialPassesASpentCap(t *testing.T) {
	for name, limit := range map[string]int64{"larger": 100, "above the preset": 1_000_000, "without a month": 0} {
		eachStatedMonth(t, name, func(t *testing.T, m *statedMonth) {
			m.spend(t, 16) // One trial fails.
			m.limit.Store(limit)
			time.Sleep(12 * time.Second) // virtual
			m.expectService(t)
		})
	}
}

func TestCapEndsWithItsKey(t *testing.T) {
	eachStatedMonth(t, "restart", func(t *testing.T, m *statedMonth) {
		m.spend(t, 7)
		for _, want := range []float64{5, 60_000} {
			for i := range m.Nodes {
				m.CrashNode(i)
				err := m.RestartNode(i)
				rig.Must(t, err)
			}
			time.Sleep(3 * time.Second) // virtual
			if month := shownWindow(m.Client, m.URL(0), "zerion", "month"); month.Limit != want {
				t.Fatalf("with key %d the month is %+v, want a limit of %v", m.key.Load(), month, want)
			}
			m.key.Store(1)
		}
		m.limit.Store(0)
		m.expectService(t)
	})
}

func TestRemainderOfAnIgnoredLimitIsIgnored(t *testing.T) {
	for code, limit := range map[int]string{http.StatusUnauthorized: "5", http.StatusOK: "0"} {
		eachStatedMonth(t, fmt.Sprint(code), func(t *testing.T, m *statedMonth) {
			fixed := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("RateLimit-Org-Day-Limit", limit)
				w.Header().Set("RateLimit-Org-Day-Remaining", "4")
				w.WriteHeader(code)
			})
			m.fixed.Store(&fixed)
			m.send(1)
			m.fixed.Store(nil)
			m.expectService(t)
			if day := shownWindow(m.Client, m.URL(0), "zerion", "day"); day.Used > 7 || day.Limit != 2000 {
				t.Errorf("after 7 requests the day is %+v", day)
			}
		})
	}
}
