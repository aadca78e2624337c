package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/wire"
)

// chat is a webhook that fails while it is down.
type chat struct {
	mu                sync.Mutex
	down              bool
	failed, confirmed []wire.Notification
}

func (c *chat) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var n wire.Notification
	if json.NewDecoder(r.Body).Decode(&n) != nil || c.down {
		c.failed = append(c.failed, n)
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	c.confirmed = append(c.confirmed, n)
}

func (c *chat) setDown(down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = down
}

func (c *chat) got() (failed, confirmed []wire.Notification) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.failed), slices.Clone(c.confirmed)
}

func TestNotificationsAcrossLeaders(t *testing.T) { e2e.Virtual(t, testNotificationsAcrossLeaders) }

func testNotificationsAcrossLeaders(t *testing.T) {
	hook := &chat{}
	server := e2e.NewServer(t, hook)
	file := filepath.Join(t.TempDir(), "url")
	rig.Must(t, os.WriteFile(file, []byte(server.URL+"/T0PSECRET\n"), 0o600))
	b := start(t, 1, fmt.Sprintf(`
rate_limit: {}
notify: [{url_file: %q, events: [threshold, spent, breaker_open]}]
plans: {small: {unit: credits, windows: {year: {limit: 10, per: 8000h, warn_at: [50%%, 80%%]}}}}
providers:
  coingecko: {upstream: "http://127.0.0.1:1", plan: small, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}
`, file))
	spend := func(n int) {
		for range n {
			b.Cluster.Client.Eventually("a request is served", func() bool { return b.Get(b.URL(0)+"/coingecko/test").Status == 200 })
		}
	}
	confirmed := func(n int) {
		b.Cluster.Client.Eventually(fmt.Sprint(n, " notifications"), func() bool { _, all := hook.got(); return len(all) >= n })
	}
	if body := b.API("POST", "/api/v1/notify/test", "").Body; !strings.Contains(body, `"delivered":true`) {
		t.Fatal(body)
	}
	spend(5)
	confirmed(2)
	hook.setDown(true)
	spend(3)
	b.Cluster.Client.Eventually("a delivery fails", func() bool { failed, _ := hook.got(); return len(failed) > 0 })
	rig.Must(t, b.StopController(context.Background()))
	hook.setDown(false)
	rig.Must(t, b.StartController())
	b.Converged(1)
	spend(2)
	confirmed(4)
	b.API("POST", "/api/v1/breakers/coingecko/trip", "")
	confirmed(5)
	failed, all := hook.got()
	var events []string
	for _, n := range all {
		events = append(events, fmt.Sprint(n.Event, n.Threshold))
	}
	if got := strings.Join(events, " "); got != "test0 threshold50 threshold80 spent0 breaker_open0" || all[2].ID != failed[0].ID {
		t.Errorf("confirmed %+v, failed %+v", all, failed)
	}
	if want := "The window year of account coingecko/default has reached 50%: 5 of 10 credits are used."; !strings.HasPrefix(all[1].Text, want) {
		t.Errorf("the text is %q", all[1].Text)
	}
	if log := b.Log("controller", "control.log"); strings.Contains(log, "T0PSECRET") || !strings.Contains(log, "status 503") {
		t.Errorf("the log has the URL, or lacks the failure:\n%s", log)
	}
}

// The chat gets all events, the pager only problems, and the third webhook has a list from before that event.
func TestOutageAndItsEndArePostedAcrossLeaders(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		all, pager, old := &chat{}, &chat{}, &chat{}
		urlFile := func(c *chat) string { return fileWith(t, e2e.NewServer(t, c).URL) }
		api := &brokenAPI{status: http.StatusServiceUnavailable}
		b := start(t, 1, api.document(t, "coingecko-demo, plan: fast")+"plans: {fast: {windows: {second: {limit: 100, per: second}}}}\n"+fmt.Sprintf(
			"notify: [{url_file: %q}, {url_file: %q, events: [problem]}, {url_file: %q, events: [breaker_open]}]", urlFile(all), urlFile(pager), urlFile(old)))
		sent := 0
		send := func(count int, pause time.Duration) {
			for range count {
				sent++
				sendNumbered(b.Cluster, coinPrice, sent, pause)
			}
		}
		expect := func(when string, want ...string) {
			t.Helper()
			for i, hook := range []*chat{all, pager, old} {
				var got []string
				_, posted := hook.got()
				for _, n := range posted {
					if n.Resolved {
						n.Event = "resolved"
					}
					got = append(got, strings.TrimSpace(n.Event+" "+n.Kind+" "+n.Subject))
				}
				if strings.Join(got, ", ") != want[i] {
					t.Fatalf("%s: webhook %d got %+v, want %s", when, i, posted, want[i])
				}
			}
		}
		changeLeader := func() {
			b.CrashController()
			rig.Must(t, b.StartController())
			b.Converged(1)
		}
		const problem, end = "problem route_failing api", ", resolved route_failing api"
		send(40, 1500*time.Millisecond)
		expect("after a minute", "breaker_open", problem, "breaker_open")
		changeLeader()
		send(20, 2*time.Second)
		expect("under the next leader", "breaker_open", problem, "breaker_open")
		api.repaired.Store(true)
		for b.Controller.Status().Problems != nil && sent < 600 {
			send(10, 100*time.Millisecond)
		}
		changeLeader()
		time.Sleep(290 * time.Second) // virtual
		expect("before five minutes have passed", "breaker_open", problem, "breaker_open")
		time.Sleep(15 * time.Second) // virtual
		expect("after five minutes", "breaker_open"+end, problem+end, "breaker_open")
		api.repaired.Store(false)
		send(40, 1500*time.Millisecond)
		expect("after the return", "breaker_open"+end+", breaker_open", problem+end+", "+problem, "breaker_open, breaker_open")
	})
}

func TestRefusedNotificationHoldsUpNoOther(t *testing.T) {
	e2e.RunVirtual(t, "permanent", func(t *testing.T) { testRefusedNotificationHoldsUpNoOther(t, "40058", 0, 0) })
	e2e.RunVirtual(t, "unknown", func(t *testing.T) { testRefusedNotificationHoldsUpNoOther(t, "777", 10, 14*time.Minute) })
}

func testRefusedNotificationHoldsUpNoOther(t *testing.T, code string, retries int64, delay time.Duration) {
	var refused, delivered atomic.Int64
	weCom := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct{ Text struct{ Content string } }
		if json.NewDecoder(r.Body).Decode(&message) != nil || !strings.Contains(message.Text.Content, "80%") {
			refused.Add(1)
			fmt.Fprint(w, `{"errcode":`+code+`,"errmsg":"invalid parameter"}`)
			return
		}
		delivered.Add(1)
		fmt.Fprint(w, `{"errcode":0,"errmsg":"ok"}`)
	}))
	file := filepath.Join(t.TempDir(), "url")
	rig.Must(t, os.WriteFile(file, []byte(weCom.URL), 0o600))
	b := start(t, 1, fmt.Sprintf(`
notify: [{url_file: %q, format: wecom, events: [threshold]}]
plans: {small: {windows: {year: {limit: 10, per: 8000h, warn_at: [50%%, 80%%]}}}}
providers: {coingecko: {upstream: "http://127.0.0.1:1", plan: small}}
`, file))
	if body := b.API("POST", "/api/v1/notify/test", "").Body; !strings.Contains(body, `"delivered":false`) || !strings.Contains(body, code) {
		t.Fatal(body)
	}
	b.API("PUT", "/api/v1/accounts/coingecko/default/windows/year/used", `{"used":8}`)
	time.Sleep(delay) // virtual
	b.Cluster.Client.Eventually("the second threshold is delivered", func() bool { return delivered.Load() == 1 })
	if refused.Load() != 2+retries {
		t.Errorf("%d refusals, want the test, the first threshold and %d retries", refused.Load(), retries)
	}
}
