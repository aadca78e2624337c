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

// The controller is killed, and a node is restarted meanwhile. A month is served throughout, and
// the next controller counts exactly what the provider did.
func TestMonthWithoutAController(t *testing.T) { e2e.Virtual(t, testMonthWithoutAController) }

func testMonthWithoutAController(t *testing.T) {
	// 0.2 % of it is less than a unit, so only the stocks are reserved ahead.
	yaml := clustertest.Plan("alchemy", "{limit: 480, per: month}", []int{1})
	b := start(t, 3, yaml, admittedAt)
	clustertest.Judge(t, b.Provider, yaml)
	const share, stock = 480 / 8 / 3, 3
	month := func() status.Window { return b.Status(b.ControlURL()).Providers["alchemy"].Accounts[0].Windows[0] }
	serves := func(node int) bool {
		return b.Get(b.URLs("/alchemy")[node]+"/bytes/1").Status == http.StatusOK
	}
	spend := func(node, requests int) {
		t.Helper()
		b.Eventually("the node serves", func() bool { return serves(node) })
		for i := 1; i < requests; i++ {
			if !serves(node) {
				t.Fatalf("node %d refused request %d", node, i)
			}
		}
	}
	b.Eventually("the shares are stored", func() bool { return month().Standby == 3*share })
	<-time.After(2 * time.Second) // nothing shows from outside that the nodes have heard of them

	b.CrashController()
	for node := range b.Nodes {
		spend(node, stock+share/2)
	}
	b.CrashNode(0)
	b.Transport.CloseIdleConnections()
	rig.Must(t, b.RestartNode(0))
	spend(0, share/2)
	if serves(0) {
		t.Error("the restarted node served more than its share")
	}

	rig.Must(t, b.StartController())
	b.Converged(3)
	spend(0, 1)
	const spent = 3*stock + 2*share + 1
	b.Eventually("the controller has counted all", func() bool { return month().Used == spent-stock && month().Unaccounted == stock })
	if u := counted(t, b.Provider); u.Used != spent*1000 {
		t.Errorf("the provider counted %s", u.Used)
	}
}
