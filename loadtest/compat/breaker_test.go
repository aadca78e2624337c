//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"testing"

	"apiproxy.internal/shared/status"
)

// Each node fails too few routes to open a breaker of its own, so only the leader's sum can.
func TestMixedClusterSharesItsBreaker(t *testing.T) {
	const document = `
rate_limit: {}
providers: {api: {upstream: UPSTREAM, cache_mode: "off", retry: {times: 0}, isolate_failures: {first_probe: 2s}}}`
	c := startCluster(t, previousRelease(t), 1, 2, document)
	c.replace(current, c.nodes[0])
	for round := range 2 { // The first has a leader of the previous release.
		if round == 1 {
			c.replace(current, c.controllers...)
		}
		everywhere := func(state string, meanwhile func(*server)) {
			c.Eventually(fmt.Sprint("round ", round, ": the breaker is ", state), func() bool {
				agree := true
				for _, n := range c.nodes {
					meanwhile(n)
					agree = agree && decode[status.Document](t, c.Get(n.URL()+"/status").Body).Providers["api"].State == state
				}
				return agree
			})
		}
		c.api("POST", "/breakers/api/trip", "") // All nodes follow this leader once they obey it.
		everywhere("open", func(*server) {})
		c.api("POST", "/breakers/api/reset", "")
		everywhere("closed", func(*server) {})
		for n := range 6 {
			c.Get(fmt.Sprintf("%s/api/failing/route%d", c.nodes[n%2].URL(), n))
		}
		everywhere("open", func(*server) {})
		everywhere("closed", func(n *server) { c.Get(n.URL() + "/api/healthy") })
		for _, n := range c.nodes {
			c.awaitStatus(n.URL()+"/api/healthy", http.StatusOK)
		}
	}
}
