package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

func problemOfKind(doc status.Document, kind string) status.Problem {
	if i := slices.IndexFunc(doc.Problems, func(p status.Problem) bool { return p.Kind == kind }); i >= 0 {
		return doc.Problems[i]
	}
	return status.Problem{}
}

func delayLinks(b *bench, oneWay time.Duration) {
	for i := range b.Nodes {
		b.Link(i).Delay(oneWay)
	}
}

// delayController spreads a delay over both links of a response. One link of over 2 s would reconnect.
func delayController(b *bench, oneWay time.Duration) {
	delayLinks(b, oneWay*9/10)
	b.StoreLink().Delay(oneWay / 10)
}

func TestSlowControllerIsListed(t *testing.T) {
	delayStore := func(b *bench, oneWay time.Duration) { b.StoreLink().Delay(oneWay) }
	for name, c := range map[string]struct {
		delay     func(*bench, time.Duration)
		roundTrip time.Duration
		kind      string
	}{
		"late responses":             {delayLinks, 1200 * time.Millisecond, "controller_slow"},
		"just too late for a window": {delayLinks, 410 * time.Millisecond, "controller_slow"},
		"discarded responses":        {delayController, 2100 * time.Millisecond, "controller_slow"},
		"writes":                     {delayStore, 220 * time.Millisecond, "store_slow"},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			hook := &chat{}
			b := start(t, 1, fmt.Sprintf("%s\nnotify: [{url_file: %q}]", clustertest.HighLimits, fileWith(t, e2e.NewServer(t, hook).URL)))
			want := func(after time.Duration, listed bool) {
				t.Helper()
				time.Sleep(after) // virtual
				for _, doc := range []status.Document{b.Controller.Status(), b.Nodes[0].Status()} {
					var ms time.Duration
					_, _ = fmt.Sscanf(problemOfKind(doc, c.kind).Detail, "(%d ms)", &ms)
					if isMeasured := (ms*time.Millisecond - c.roundTrip).Abs() < c.roundTrip/10; isMeasured != listed || listsKind(doc, c.kind) != listed {
						t.Errorf("after %v, want listed = %v: %+v", after, listed, doc.Problems)
					}
				}
			}
			c.delay(b, c.roundTrip/2)
			want(15*time.Second, false)
			want(15*time.Second, true)
			want(35*time.Second, true)
			if _, posted := hook.got(); !strings.Contains(fmt.Sprint(posted), " slowly (") {
				t.Errorf("posted %+v", posted)
			}
			c.delay(b, e2e.LinkDelay)
			want(10*time.Second, false)
		})
	}
}

func TestRefusalNamesTheControllersDelay(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		b := start(t, 2, fmt.Sprintf("rate_limit: {global: {rate: 1, burst: 4}}\nproviders: {api: {upstream: %q, auth: {type: none}}}", upstream.URL))
		time.Sleep(5 * time.Second) // virtual
		delayController(b, 1050*time.Millisecond)
		defer delayController(b, e2e.LinkDelay)
		time.Sleep(30 * time.Second) // virtual
		var last e2e.Answer
		for range 10 {
			last = b.Send("POST", b.URL(0)+"/api/item", "")
		}
		if !strings.Contains(last.Body, "the controller is slow: its responses take 21") {
			t.Errorf("%d %s", last.Status, last.Body)
		}
	})
}

func TestStallIsNotListedAsSlow(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, clustertest.HighLimits)
		b.StallController()
		time.Sleep(10 * time.Second) // virtual
		b.ResumeController()
		for range 30 {
			time.Sleep(time.Second) // virtual
			if doc := b.Controller.Status(); listsKind(doc, "controller_slow") || listsKind(doc, "store_slow") || listsKind(doc, "shared_cache_slow") {
				t.Fatalf("%+v", doc.Problems)
			}
		}
	})
}

func TestAdvisedCacheWaitRestoresTheBill(t *testing.T) {
	for _, roundTrip := range []time.Duration{16 * time.Millisecond, 30 * time.Millisecond, 150 * time.Millisecond} {
		e2e.RunVirtual(t, roundTrip.String(), func(t *testing.T) {
			const nodes, items = 3, 5
			var paid atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				paid.Add(1)
				time.Sleep(50 * time.Millisecond) // virtual
				fmt.Fprint(w, "price")
			}))
			b := start(t, nodes, fmt.Sprintf("rate_limit: {}\nproxy: {cache_ttl: 10m}\nproviders: {api: {upstream: %q, cache_mode: default, auth: {type: none}}}", upstream.URL))
			bill := func(path string) int64 {
				for item := range items {
					e2e.Together(nodes, func(node int) { b.Cluster.Client.Get(fmt.Sprint(b.URL(node), path, item)) })
				}
				return paid.Swap(0)
			}
			delayLinks(b, roundTrip/2)
			time.Sleep(35 * time.Second) // virtual
			problems := b.Controller.Status().Problems
			if len(problems) != 1 || problems[0].Kind != "shared_cache_slow" || len(problems[0].Nodes) != nodes {
				t.Fatalf("%+v", problems)
			}
			before := bill("/api/before")
			wait := strings.TrimPrefix(problems[0].Command, "apiproxy config set proxy.shared_cache_wait ")
			b.Change("PATCH", "/api/v1/config?wait=10s", fmt.Sprintf(`{"proxy":{"shared_cache_wait":%q}}`, wait))
			time.Sleep(25 * time.Second) // virtual
			after := bill("/api/after")
			t.Logf("%s with %s: %d upstream requests before, %d after", problems[0].Detail, wait, before, after)
			problems = b.Controller.Status().Problems
			if before <= items || after != items || problems != nil {
				t.Errorf("want %d upstream requests after; the problems are %+v", items, problems)
			}
		})
	}
}
