package cluster

import (
	"testing"

	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// The controller's own folder has the totals beside the store, which stays behind in the embedded NATS.
func TestSwitchToExternalNATSKeepsTotals(t *testing.T) {
	t.Parallel()
	const config = `
plans: {small: {windows: {month: {limit: 1000, per: month}}}}
providers: {zerion: {upstream: "http://127.0.0.1:1", plan: small, auth: {type: basic, username_env: ZERION_API_KEY}}}
`
	before := start(t, 2, config)
	const requests = 30
	if statuses, _ := before.Burst(requests, "GET", before.URL(0)+"/zerion/test"); statuses[200] != requests {
		t.Fatal(statuses)
	}
	before.Transport.CloseIdleConnections()
	rig.Must(t, before.Stop(t.Context()))

	after := start(t, 2, config, startNATS(t).use, func(o *cluster.Options) { o.Dir = before.Dir })
	after.Eventually("the month has its total", func() bool {
		accounts := after.Controller.Status().Providers["zerion"].Accounts
		return len(accounts) == 1 && accounts[0].Windows[0].Used >= requests
	})
	if month := after.Controller.Status().Providers["zerion"].Accounts[0].Windows[0]; month.Used != requests {
		t.Errorf("got %+v, want %d used", month, requests)
	}
}
