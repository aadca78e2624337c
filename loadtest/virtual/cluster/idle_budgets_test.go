package cluster

import (
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// The controller is killed before a caller's first request. Each node serves its idle share, also
// across a restart, and the next controller counts exactly what was served.
func TestIdleCallerWithoutAController(t *testing.T) { e2e.Virtual(t, testIdleCallerWithoutAController) }

func testIdleCallerWithoutAController(t *testing.T) {
	// 0.2 % of the month is less than a unit, so nothing is reserved ahead that a crash could lose.
	const nodes, limit = 3, 480
	const share = limit / (8 * nodes)
	yaml := clustertest.Plan("alchemy", "{limit: 100000, per: month}", []int{1}) + `
callers:
  job:
    addresses: [127.0.0.0/8]
    budgets:
      alchemy:
        month: {limit: 480, per: month}
        second: {limit: 6000, per: 1s, shape: bucket}
        rolling: {limit: 6000, per: 1s, shape: rolling}
`
	b := start(t, nodes, yaml, admittedAt)
	clustertest.Judge(t, b.Provider, yaml)
	send := func(node, requests int) (served int) {
		t.Helper()
		for range requests {
			if b.Get(b.URLs("/alchemy")[node]+"/bytes/1").Status == http.StatusOK {
				served++
			}
		}
		return served
	}
	b.Eventually("the account's shares are stored", func() bool {
		return b.Status(b.ControlURL()).Providers["alchemy"].Accounts[0].Windows[0].Standby > 0
	})
	<-time.After(4 * time.Second) // Nothing shows from outside that the nodes have heard of the budget.

	b.CrashController()
	const first = 8
	served := 0
	for node := range nodes {
		served += send(node, first)
	}
	if served != nodes*first {
		t.Fatalf("%d of %d requests were served", served, nodes*first)
	}
	if more := send(1, share); more != share-first {
		t.Errorf("a node served %d requests of a share of %d", first+more, share)
	}

	<-time.After(2 * time.Second) // The node saves its shares of rates once a second.
	b.CrashNode(0)
	b.Transport.CloseIdleConnections()
	rig.Must(t, b.RestartNode(0))
	b.Eventually("the restarted node serves", func() bool { return send(0, 1) == 1 })
	if more := 1 + send(0, share); more != share-first {
		t.Errorf("the restarted node served %d requests of a share of %d", first+more, share)
	}

	rig.Must(t, b.StartController())
	b.Converged(nodes)
	const spent = 2*share + first
	b.Eventually("the controller has counted all", func() bool {
		var got struct{ Budgets []status.Budget }
		response, err := b.Try("GET", b.ControlURL()+"/api/v1/budgets", "", "Authorization", "Bearer "+clustertest.Token)
		if err != nil || response.Status != http.StatusOK {
			return false
		}
		clustertest.Decode(t, response.Body, &got)
		return len(got.Budgets) == 1 && got.Budgets[0].Windows[0].Used == spent
	})
	if u := counted(t, b.Provider); u.Used != spent*1000 {
		t.Errorf("the provider counted %s", u.Used)
	}
}
