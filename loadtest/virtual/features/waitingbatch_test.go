package features

import (
	"net/http"
	"strconv"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
)

// With max_wait a whole batch is served, and the provider sees no more than the limit. A waiting
// request is stamped when it wakes up, so only virtual time makes the stamps exact.
func TestBatchWaitsForTheLimit(t *testing.T) {
	const calls = 150
	const settings = `
rate_limit: {per_provider: {zerion: {rate: 200, burst: 20}}}
providers: {zerion: {preset: zerion, max_wait: 5m}}
`
	e2e.Virtual(t, func(t *testing.T) {
		c := e2e.Start(t, 1, settings, func(o *cluster.Options) {
			o.Node = func(_ int, o *node.Options) { o.DebugAdmittedAt = true }
		})
		url := c.URL(0) + "/zerion/test?n="
		e2e.Together(calls, func(i int) {
			if a, err := c.Client.Try("GET", url+strconv.Itoa(i), ""); err != nil || a.Status != http.StatusOK {
				t.Errorf("request %d: %d %s %v", i, a.Status, a.Body, err)
			}
		})
		var admitted []int64
		for _, a := range c.Provider.Arrivals(fakeprovider.Zerion) {
			admitted = append(admitted, a.AdmittedNS)
		}
		if excess, _, _ := fakeprovider.Excess(admitted, 200, 20); excess > 1e-3 || len(admitted) != calls {
			t.Errorf("%d arrived, %.3f above the limit", len(admitted), excess)
		}
	})
}
