package cluster

import (
	"net/http"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

const countedPlan = `
rate_limit: {}
plans:
  counted:
    windows: {day: {limit: 2000, per: day}}
    charge: {day: {except: [429]}}
    counters: [{window: day, limit: RateLimit-Org-Day-Limit, remaining: RateLimit-Org-Day-Remaining, reset: RateLimit-Org-Day-Reset, format: seconds}]
    signals: [{status: 429, means: spent, window: day}]
providers:
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", plan: counted, cache_mode: "off", retry: {times: 0}, auth: {type: basic, username_env: ZERION_API_KEY}}
`

// Three nodes and another program use the same account at once, until the provider has
// nothing left. Then no node sends anything.
func TestForeignUse(t *testing.T) { e2e.Virtual(t, testForeignUse) }

func testForeignUse(t *testing.T) {
	b := start(t, 3, countedPlan)
	rig.Must(t, b.Provider.Enforce(e2e.Document(t, countedPlan), func(string) (string, bool) { return fakeprovider.DemoZerionKey, true }, true))
	const clients = 9
	var served, alien atomic.Int64
	e2e.Together(clients+2, func(client int) {
		for client >= clients { // the other program
			r, _ := http.NewRequest("GET", "http://"+b.Provider.Addr()+"/zerion/test", nil)
			r.SetBasicAuth(fakeprovider.DemoZerionKey, "")
			a, err := b.Do(r)
			if err != nil {
				t.Error(err)
				return
			}
			_ = a.Body.Close()
			if a.StatusCode != 200 {
				return
			}
			alien.Add(1)
		}
		for refused := 0; refused < 3; {
			a, err := b.Try("GET", b.URL(client%3)+"/zerion/test", "")
			switch {
			case err != nil:
				t.Error(err)
				return
			case a.Status == 200:
				served.Add(1)
			default:
				refused++
			}
		}
	})
	day := b.Provider.Usage(true)[0].Windows[0]
	t.Logf("served %d, the other program %d, %+v", served.Load(), alien.Load(), day)
	if sum := served.Load() + alien.Load(); sum != 2000 || alien.Load() == 0 || served.Load() == 0 {
		t.Errorf("%d of 2000 were used", sum)
	}
	b.Eventually("it is shown whose use that was", func() bool {
		shown := b.window("day")
		return shown.Used == 2000 && shown.Foreign == float64(alien.Load())
	})
	arrived := b.Provider.Stats(fakeprovider.Zerion).Arrivals
	if refused := arrived - 2000; refused > clients+2 {
		t.Errorf("%d requests were sent in vain; no more than %d were under way", refused, clients+2)
	}
	b.wouldRefuse("/zerion/test")
	for i := range 3 {
		if a := b.Get(b.URL(i) + "/zerion/test"); a.Status != 429 {
			t.Errorf("node %d: %d %s", i, a.Status, a.Body)
		}
	}
	if more := b.Provider.Stats(fakeprovider.Zerion).Arrivals - arrived; more != 0 {
		t.Errorf("%d requests were sent although all nodes know that the day is used up", more)
	}
}
