package features

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

const thousandADay = `
rate_limit: {}
plans:
  daily:
    windows: {day: {limit: 1000, per: day}}
    costs: [{path: "*", cost: 10}]
providers:
  api: {upstream: %q, plan: daily, max_wait: 5s}
`

func mustStart(c *e2e.Cluster, err error) {
	c.Client.T.Helper()
	rig.Must(c.Client.T, err)
}

func TestPeriodHoldsThroughFault(t *testing.T) {
	crashNode := func(c *e2e.Cluster) { c.CrashNode(0) }
	vanishNode := func(c *e2e.Cluster) { c.VanishNode(0) }
	restartNode := func(c *e2e.Cluster) { mustStart(c, c.RestartNode(0)) }
	for name, fault := range map[string]struct {
		standalone bool
		begin, end func(c *e2e.Cluster)
	}{
		"crashed standalone node": {standalone: true, begin: crashNode, end: restartNode},
		"crashed node":            {begin: crashNode, end: restartNode},
		"vanished node":           {begin: vanishNode, end: restartNode},
		"replaced node":           {begin: vanishNode, end: func(c *e2e.Cluster) { c.ReplaceNode(0) }},
		"crashed controller":      {begin: (*e2e.Cluster).CrashController, end: func(c *e2e.Cluster) { mustStart(c, c.StartController()) }},
		"stalled controller":      {begin: (*e2e.Cluster).StallController, end: (*e2e.Cluster).ResumeController},
		"held links":              {begin: (*e2e.Cluster).Hold, end: (*e2e.Cluster).Heal},
		"cut links":               {begin: (*e2e.Cluster).Cut, end: (*e2e.Cluster).Heal},
	} {
		for _, outage := range []time.Duration{0, 20 * time.Second} {
			t.Run(fmt.Sprint(name, " for ", outage), func(t *testing.T) {
				e2e.Virtual(t, func(t *testing.T) {
					var billed atomic.Int64
					provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { billed.Add(10) }))
					yaml := fmt.Sprintf(thousandADay, provider.URL)
					var c *e2e.Cluster
					if fault.standalone {
						c = e2e.Start(t, 1, yaml)
					} else {
						c = e2e.Start(t, 3, yaml, e2e.Controlled)
					}
					serve := func() {
						for i := range 20 {
							a := c.Client.Get(c.URL(i%len(c.Nodes)) + "/api/x")
							if a.Status != http.StatusOK {
								t.Fatalf("after %d units: %d %s", billed.Load(), a.Status, a.Body)
							}
						}
					}
					serve()
					fault.begin(c)
					time.Sleep(outage) // virtual
					fault.end(c)
					if !fault.standalone {
						c.Converged(3)
					}
					serve()
					c.Client.Burst(100, "GET", c.URL(0)+"/api/x")
					if billed.Load() > 1000 {
						t.Errorf("%d units were billed, want at most 1000", billed.Load())
					}
				})
			})
		}
	}
}

func TestCrashIsNoShutdown(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		provider := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		c := e2e.Start(t, 1, fmt.Sprintf(thousandADay, provider.URL), e2e.Controlled)
		failure := make(chan error)
		go func() {
			_, err := c.Client.Try("GET", c.URL(0)+"/api/x", "")
			failure <- err
		}()
		time.Sleep(time.Second) // virtual
		began := time.Now()
		c.CrashNode(0)
		if <-failure == nil {
			t.Error("the crashed node sent a response")
		}
		t.Log("the node's crash took", time.Since(began))
		c.CrashController()
		t.Log("both crashes took", time.Since(began))
		log := c.Log("controller", "control.log")
		if !strings.Contains(log, "controller started") || strings.Contains(log, "controller stopped") {
			t.Errorf("the directory is not as it was at the crash:\n%s", log)
		}
	})
}
