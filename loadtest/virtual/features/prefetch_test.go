package features

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

const minuteAndMonth = `
rate_limit: {}
plans: {paid: {windows: {month: {limit: 2M, per: month}, minute: {limit: %d, per: minute}}}}
providers: {api: {upstream: %q, plan: paid, cache_mode: "off"}}
`

// The controller crashes five seconds into a minute. Nodes cannot spend its prefetch, and must not need it.
func TestPrefetchCostsNothingWhenTheControllerCrashes(t *testing.T) {
	const crashAt = 65 * time.Second
	for name, row := range map[string]struct {
		limit         int
		before, after int // requests a minute
		risesAt       time.Duration
		burst         int
	}{
		"a busy minute":               {100, 90, 90, crashAt, 1},
		"bursts in a busy minute":     {100, 90, 90, crashAt, 9},
		"use rises before the crash":  {500, 120, 450, 55 * time.Second, 1},
		"use rises a little after it": {500, 390, 465, crashAt, 1},
		"use of a large minute rises": {3000, 900, 2700, crashAt, 1},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			p := &countingProvider{}
			c := &countedCluster{Cluster: e2e.Start(t, 3, fmt.Sprintf(minuteAndMonth, row.limit, e2e.NewServer(t, p).URL), e2e.Controlled)}
			time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 100*time.Millisecond))) // virtual
			send := func(perMinute int, length time.Duration) {
				every, end := time.Minute/time.Duration(perMinute), time.Now().Add(length)
				requests := int(length / every)
				e2e.Together(requests, func(i int) {
					time.Sleep(time.Duration(i-i%row.burst) * every) // virtual
					c.Client.Get(fmt.Sprintf("%s/api/%d?status=%d", c.URL((c.sent+i)%3), i, http.StatusOK))
				})
				c.sent += requests
				time.Sleep(time.Until(end)) // virtual
			}
			send(row.before, row.risesAt)
			send(row.after, crashAt-row.risesAt)
			c.CrashController()
			send(row.after, 2*time.Minute-crashAt)
			if p.billed() != c.sent {
				t.Errorf("%d of %d requests were served", p.billed(), c.sent)
			}

			rig.Must(t, c.StartController())
			time.Sleep(20 * time.Second) // virtual
			for _, w := range c.Controller.Status().Providers["api"].Accounts[0].Windows {
				if w.Unaccounted > 0 || (w.Name == "month" && int(math.Round(w.Used)) != p.billed()) {
					t.Errorf("%d are billed: %+v", p.billed(), w)
				}
			}
		})
	}
}
