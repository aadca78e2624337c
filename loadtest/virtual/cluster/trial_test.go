package cluster

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// refusing is a cluster whose upstream refuses while it is told to.
type refusing struct {
	*bench
	refuses atomic.Bool
	arrived atomic.Int64
	sent    int
}

// startRefusing returns when all nodes know of the refusal.
func startRefusing(t *testing.T, refusal http.HandlerFunc) *refusing {
	r := &refusing{}
	upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("X-Left", "999999")
		refuses := r.refuses.Load()
		r.arrived.Add(1)
		if refuses {
			refusal(w, req)
		}
	}))
	r.bench = start(t, 3, `
rate_limit: {}
plans: {p: {windows: {month: {limit: 1M, per: month}}, counters: [{window: month, remaining: x-left}], signals: [{status: 402, means: spent}, {status: 401, means: bad_key}]}}
providers: {up: {prefix: /up/, upstream: "`+upstream.URL+`", auth: {type: header, header: x-key, value_env: X}, plan: p}}
`, ownKeys)
	r.refuses.Store(true)
	r.Eventually("all nodes stop sending", func() bool {
		before := r.arrived.Load()
		return r.round() == 0 && r.arrived.Load() == before
	})
	return r
}

// round sends a request to each node, and counts those that are served.
func (r *refusing) round() (served int) {
	for _, url := range r.URLs("/up/") {
		r.sent++
		if r.Get(url+strconv.Itoa(r.sent)).Status == 200 {
			served++
		}
	}
	return served
}

func respond(status int, field, value string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(field, value)
		w.WriteHeader(status)
	}
}

func TestOneTrialForTheCluster(t *testing.T) { e2e.Virtual(t, testOneTrialForTheCluster) }

func testOneTrialForTheCluster(t *testing.T) {
	var all []*refusing
	var closed []int64
	for _, refusal := range []http.HandlerFunc{respond(402, "X-Left", ""), respond(401, "X-Left", ""), respond(402, "X-Left", "0")} {
		r := startRefusing(t, refusal)
		all, closed = append(all, r), append(closed, r.arrived.Load())
	}
	for i, r := range all {
		r.Eventually("a trial", func() bool { return r.round() == 0 && r.arrived.Load() > closed[i] })
		r.round()
		if r.arrived.Load() != closed[i]+1 {
			t.Errorf("refusal %d: %d trials, want 1", i, r.arrived.Load()-closed[i])
		}
		r.refuses.Store(false)
	}
	if err := all[1].StopController(t.Context()); err != nil { // each node tries for itself
		t.Fatal(err)
	}
	for _, r := range all {
		r.Eventually("all nodes serve again", func() bool { return r.round() == 3 })
	}
	all[0].Eventually("the API shows it", func() bool { return all[0].Account().State == "ok" })
}

func TestOperatorReopensAtOnce(t *testing.T) { e2e.Virtual(t, testOperatorReopensAtOnce) }

func testOperatorReopensAtOnce(t *testing.T) {
	for _, call := range [][3]string{
		{"POST", "/api/v1/accounts/up/default/resume?wait=20s", "{}"},
		{"PATCH", "/api/v1/config?wait=20s", `{"plans":{"p":{"windows":{"month":{"limit":1000001}}}}}`},
	} {
		r := startRefusing(t, respond(402, "Retry-After", "3000")) // so that no trial does it
		r.Eventually("the leader knows", func() bool { return r.Account().State == "spent" })
		r.refuses.Store(false)
		r.API(call[0], call[1], call[2])
		r.Eventually("served after "+call[1], func() bool { return r.round() == 3 })
	}
}
