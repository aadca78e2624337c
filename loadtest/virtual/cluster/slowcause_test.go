package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
	"apiproxy.internal/shared/status"
)

// wantOnlyMissingShares sends far less than the limits allow, so nothing may call them used up.
func (b *bench) wantOnlyMissingShares(t *testing.T, every, length time.Duration) {
	t.Helper()
	responses := make([]e2e.Answer, length/every)
	var requests sync.WaitGroup
	var advised []status.Problem
	for i := range responses {
		requests.Go(func() { responses[i] = b.Send("POST", b.URL(i%len(b.Nodes))+"/api/item", "") })
		time.Sleep(every) // virtual
		if i%10 == 9 {
			advised = append(advised, b.Controller.Status().Problems...)
		}
	}
	requests.Wait()
	refused := slices.DeleteFunc(responses, func(a e2e.Answer) bool { return a.Status != http.StatusTooManyRequests })
	t.Logf("%d of %d requests got 429", len(refused), len(responses))
	blamed := slices.DeleteFunc(refused, func(a e2e.Answer) bool {
		return strings.Contains(a.Body, "no_lease: ") || strings.Contains(a.Body, "withheld: ")
	})
	if len(blamed) > 0 {
		t.Errorf("%d refusals blame the limit: %s", len(blamed), blamed[0].Body)
	}
	if i := slices.IndexFunc(advised, func(p status.Problem) bool { return strings.Contains(p.Command, "limits set") }); i >= 0 {
		t.Errorf("the status blames the limit: %+v", advised[i])
	}
}

func TestSlowControllerDoesNotUseUpAWindow(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		b := start(t, 5, fmt.Sprintf("providers: {api: {preset: zerion-developer, upstream: %q}}", upstream.URL))
		time.Sleep(5 * time.Second) // virtual
		delayLinks(b, 210*time.Millisecond)
		defer delayLinks(b, e2e.LinkDelay)
		b.wantOnlyMissingShares(t, 666*time.Millisecond, 30*time.Second)
	})
}

func TestSlowRestoreDoesNotUseUpALimit(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startWithGlobal(t, "{rate: 1000, burst: 2000}")
		b.CrashController()
		b.forget(t)
		rig.Must(t, b.StartController())
		b.StoreLink().Delay(100 * time.Millisecond)
		b.ReplaceNode(0)
		delayLinks(b, 600*time.Millisecond)
		defer delayController(b, e2e.LinkDelay)
		b.wantOnlyMissingShares(t, 100*time.Millisecond, 20*time.Second)
	})
}

func TestSpentLimitIsNotBlamedOnASlowController(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startWithGlobal(t, "{rate: 1/m, burst: 4}")
		time.Sleep(5 * time.Second) // virtual
		delayLinks(b, 210*time.Millisecond)
		defer delayLinks(b, e2e.LinkDelay)
		var last e2e.Answer
		for range 10 {
			time.Sleep(time.Second) // virtual
			last = b.Send("POST", b.URL(0)+"/api/item", "")
		}
		if last.Status != http.StatusTooManyRequests || strings.Contains(last.Body, "no_lease") {
			t.Errorf("%d %s", last.Status, last.Body)
		}
	})
}

func startWithGlobal(t *testing.T, limit string) *bench {
	t.Helper()
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return start(t, 1, fmt.Sprintf("rate_limit: {global: %s}\nproviders: {api: {upstream: %q, auth: {type: none}}}", limit, upstream.URL))
}

func TestStatusNamesTheControllerToStop(t *testing.T) {
	for name, leads := range map[string]bool{"the leader": true, "a follower": false} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			w := startWatchers(t, 3, false)
			statusAfter := func(wait time.Duration) (doc status.Document) {
				time.Sleep(wait) // virtual
				rig.Must(w.t, json.Unmarshal([]byte(w.API("GET", "/status", "").Body), &doc))
				doc.WriteDelayMS = 500 // Only an embedded NATS would be slow too.
				doc.Problems = doc.FindProblems()
				return doc
			}
			all := statusAfter(12 * time.Second).Controllers
			slow := all[slices.IndexFunc(all, func(c status.Controller) bool { return c.Leads == leads })].Address
			machines := map[string]*hosttest.Host{}
			for i := range w.options {
				machines[w.options[i].Listen], _ = w.options[i].Host.(*hosttest.Host)
			}
			want := func(oneWay, after time.Duration, named ...string) {
				for _, other := range machines {
					machines[slow].Link(other).Delay(oneWay)
					other.Link(machines[slow]).Delay(oneWay)
				}
				if doc := statusAfter(after); !slices.Equal(problemOfKind(doc, "one_controller_slow").Subjects, named) {
					t.Errorf("want %q: %+v", named, doc.Controllers)
				}
			}
			want(250*time.Millisecond, 30*time.Second, slow)
			want(e2e.LinkDelay, 10*time.Second)
		})
	}
}
