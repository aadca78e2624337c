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

const onlyMinute = `
rate_limit: {}
plans: {paid: {windows: {minute: {limit: %d, per: minute}}}}
providers: {api: {upstream: %q, plan: paid, cache_mode: "off"}}
`

// startAtMinute returns just after a minute has begun.
func startAtMinute(t *testing.T, nodes int, yaml string, limit int, p *countingProvider) *countedCluster {
	t.Helper()
	c := e2e.Start(t, nodes, fmt.Sprintf(yaml, limit, e2e.NewServer(t, p).URL), e2e.Controlled)
	time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 100*time.Millisecond))) // virtual
	return &countedCluster{Cluster: c}
}

func (c *countedCluster) sendFor(length time.Duration, perMinute, burst int) {
	every, end := time.Minute/time.Duration(perMinute), time.Now().Add(length)
	requests := int(length / every)
	e2e.Together(requests, func(i int) {
		time.Sleep(time.Duration(i-i%burst) * every) // virtual
		c.Client.Get(fmt.Sprintf("%s/api/%d?status=%d", c.URL((c.sent+i)%len(c.Nodes)), i, http.StatusOK))
	})
	c.sent += requests
	time.Sleep(time.Until(end)) // virtual
}

// The controller crashes five seconds into a minute. Nodes cannot spend its reserve, and must not need it.
func TestMinuteStaysAvailableWhenTheControllerCrashes(t *testing.T) {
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
			c := startAtMinute(t, 3, minuteAndMonth, row.limit, p)
			c.sendFor(row.risesAt, row.before, row.burst)
			c.sendFor(crashAt-row.risesAt, row.after, row.burst)
			c.CrashController()
			c.sendFor(2*time.Minute-crashAt, row.after, row.burst)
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

// Nodes bridge a slow or restarting controller with their standby shares, so its reserve must not shrink those
// of a minute. Each row sends 260 of 300 requests or fewer in a minute.
func TestMinuteStaysAvailableWithASlowController(t *testing.T) {
	for name, row := range map[string]struct {
		nodes       int
		link, store time.Duration // round trips
		stops       bool
		perMinute   int
		job         int // requests in five seconds
		mostRefused int
	}{
		"steady use, slow link":  {nodes: 1, link: 1200 * time.Millisecond, perMinute: 228, mostRefused: 30},
		"a job, slow store":      {nodes: 3, store: 800 * time.Millisecond, perMinute: 120, job: 200, mostRefused: 4},
		"a job during a restart": {nodes: 3, stops: true, perMinute: 120, job: 200},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			p := &countingProvider{}
			c := startAtMinute(t, row.nodes, onlyMinute, 300, p)
			c.sendFor(70*time.Second, row.perMinute, 1)
			delayLinks(c.Cluster, row.nodes, max(row.link, 2*e2e.LinkDelay))
			c.StoreLink().Delay(max(row.store/2, e2e.LinkDelay))
			c.sendFor(20*time.Second, row.perMinute, 1)
			if row.stops {
				rig.Must(t, c.StopController(t.Context()))
			}
			if row.job > 0 {
				c.sendFor(5*time.Second, 12*row.job, 1)
			} else {
				c.sendFor(89*time.Second, row.perMinute, 1)
			}
			if refused := c.sent - p.billed(); refused > row.mostRefused {
				t.Errorf("%d of %d requests were refused, want at most %d", refused, c.sent, row.mostRefused)
			}
			delayLinks(c.Cluster, row.nodes, 2*e2e.LinkDelay)
			c.StoreLink().Delay(e2e.LinkDelay)
		})
	}
}

// Only a write tells the leader that the store has turned slow, so a reserve that lasts long would hide it.
func TestBurstMeetsASlowStore(t *testing.T) {
	for _, from := range []time.Duration{12 * time.Second, 25 * time.Second} {
		e2e.RunVirtual(t, fmt.Sprint("slow after ", from), func(t *testing.T) {
			p := &countingProvider{}
			c := startAtMinute(t, 1, minuteAndMonth, 500, p)
			c.sendFor(from, 120, 1)
			c.StoreLink().Delay(400 * time.Millisecond)
			c.sendFor(5*time.Second, 120, 1)
			c.sendFor(500*time.Millisecond, 12000, 1)
			if p.billed() != c.sent {
				t.Errorf("%d of %d requests were served", p.billed(), c.sent)
			}
			c.StoreLink().Delay(e2e.LinkDelay)
		})
	}
}
