//go:build linux

package model

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

const (
	keyHeader = "x-cg-pro-api-key"
	// keyEcho tells the caller which key its request carried.
	keyEcho = "X-Model-Key"
)

// oracle judges what arrives at the fake provider. Like a provider, it knows keys but none
// of the names in the configuration. Times are Unix nanoseconds.
type oracle struct {
	url      string
	provider *fakeprovider.Server

	mu        sync.Mutex
	admitted  map[string][]int64 // by key, and JOB for that caller
	metered   []transit
	forbidden map[use]int64 // for requests that began after this
	budget    int
	rates     []rateSince
	violation error // the first
}

// use is that of a key, or that by a guest.
type use struct{ node, key string }

// transit bounds the time at which a node wrote a request. A rolling window counts from that time. On a busy
// machine, both bounds can be further from it than the window's margin.
type transit struct{ admitted, arrived int64 }

// mostInASecond is the largest number of requests that were certainly written within one second.
func mostInASecond(all []transit) (most int) {
	for _, first := range all {
		within := 0
		for _, r := range all {
			if r.admitted >= first.admitted && r.arrived < first.admitted+int64(time.Second) {
				within++
			}
		}
		most = max(most, within)
	}
	return most
}

func TestMostInASecond(t *testing.T) {
	const ms = int64(time.Millisecond)
	for name, c := range map[string]struct {
		all  []transit
		want int
	}{
		"within a second":               {[]transit{{0, ms}, {500 * ms, 501 * ms}, {998 * ms, 999 * ms}}, 3},
		"within a later second":         {[]transit{{0, ms}, {1500 * ms, 1501 * ms}, {1100 * ms, 1101 * ms}}, 2},
		"delayed before taking a slot":  {[]transit{{0, ms}, {990 * ms, 1030 * ms}}, 1},
		"delayed after the first write": {[]transit{{0, 60 * ms}, {1025 * ms, 1026 * ms}}, 1},
	} {
		if got := mostInASecond(c.all); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

type rateSince struct {
	rate  int
	since int64
}

func newOracle(t *testing.T, s settings) *oracle {
	o := &oracle{
		provider: fakeprovider.New(fakeprovider.Options{}),
		admitted: map[string][]int64{}, forbidden: map[use]int64{}, budget: s.budget, rates: []rateSince{{rate: s.rate}},
	}
	server := httptest.NewServer(o)
	t.Cleanup(server.Close)
	t.Cleanup(o.provider.Close)
	o.url = server.URL
	// The provider accepts only keys of accounts, so for it every provider has a plan.
	text := strings.Replace(s.document(o.url), "prefix: /rated/,", "prefix: /rated/, plan: wide,", 1)
	doc := e2e.Document(t, text)
	if err := o.provider.Enforce(doc, func(key string) (string, bool) { return secretPrefix + key, true }, false); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o *oracle) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	u := use{r.URL.Query().Get("node"), strings.TrimPrefix(r.Header.Get(keyHeader), secretPrefix)}
	began, badQuery := strconv.ParseInt(r.URL.Query().Get("began"), 10, 64)
	admitted, badHeader := strconv.ParseInt(r.Header.Get("X-Proxy-Admitted-At"), 10, 64)
	o.mu.Lock()
	o.admitted[u.key] = append(o.admitted[u.key], admitted)
	if u.key == "METERED" {
		o.metered = append(o.metered, transit{admitted, time.Now().UnixNano()})
	}
	caller := r.URL.Query().Get("caller")
	if caller == job {
		o.admitted["JOB"] = append(o.admitted["JOB"], admitted)
	}
	barredSince, barred := o.forbidden[use{u.node, caller}]
	switch since, forbidden := o.forbidden[u]; {
	case o.violation != nil:
	case strings.Contains(fmt.Sprint(r.URL, r.Header), config.TokenPrefix):
		o.violation = fmt.Errorf("%s passed on the token of %s", u.node, caller)
	case barred && began > barredSince:
		o.violation = fmt.Errorf("%s served caller %s %v after it had heard that it must not", u.node, caller, time.Duration(began-barredSince))
	case forbidden && began > since:
		o.violation = fmt.Errorf("%s sent key %s %v after it had heard that it must not", u.node, u.key, time.Duration(began-since))
	case len(o.admitted["CAPPED"]) > o.budget:
		o.violation = fmt.Errorf("%s exceeded the budget of %d", u.node, o.budget)
	case len(o.admitted["JOB"]) > o.budget:
		o.violation = fmt.Errorf("%s exceeded the caller's budget of %d", u.node, o.budget)
	default:
		o.violation = errors.Join(badQuery, badHeader)
	}
	o.mu.Unlock()
	w.Header().Set(keyEcho, u.key)
	o.provider.Handler().ServeHTTP(w, r)
}

// permit allows what a state allows, before the operator asks for it.
func (o *oracle) permit(s state) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.budget = max(o.budget, s.budget)
	if s.rate > o.rates[len(o.rates)-1].rate {
		o.rates = append(o.rates, rateSince{s.rate, time.Now().UnixNano()})
	}
	for u := range o.forbidden {
		if s.usable(u.key) {
			delete(o.forbidden, u)
		}
	}
}

// heard holds a node to the pauses and disabled keys and guests of a state, across restarts too.
func (o *oracle) heard(node string, s state) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, key := range slices.Concat(keys, guests) {
		if u := (use{node, key}); !s.usable(key) && o.forbidden[u] == 0 {
			o.forbidden[u] = time.Now().UnixNano()
		}
	}
}

// inForce holds the cluster to a rate from now on.
func (o *oracle) inForce(rate int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rates = append(o.rates, rateSince{rate, time.Now().UnixNano()})
}

func (o *oracle) count(key string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.admitted[key])
}

// verdict is a violation so far, if there was one.
func (o *oracle) verdict() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, u := range o.provider.Usage(true) {
		for _, w := range u.Windows {
			if w.Window == "second" && strings.HasPrefix(u.Account, metered) {
				w.Most = config.Units(mostInASecond(o.metered)) * config.Unit
			}
			if w.Window == "second" && w.Over() > 0 {
				return fmt.Errorf("%s used %v of %v in a second", u.Account, w.Most, w.Limit)
			}
		}
	}
	// On a clock that runs at the rate in force, the limit is one request a second.
	var stamps []int64
	for _, at := range o.admitted["RATED"] {
		earned, first := int64(0), o.admitted["RATED"][0]-int64(time.Hour)
		for _, r := range slices.Backward(o.rates) {
			if since := max(r.since, first); at > since {
				earned, at = earned+(at-since)*int64(r.rate), since
			}
		}
		stamps = append(stamps, earned)
	}
	const rounding = 0.01 // each process converts its own clock to the time of day
	if excess, _, _ := fakeprovider.Excess(stamps, 1, ratedBurst); excess > rounding {
		return fmt.Errorf("%.2f requests beyond the rate limit", excess)
	}
	return o.violation
}
