package cluster

import (
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

// The controller is killed, and a node is restarted meanwhile. A month is served throughout, and
// the next controller counts exactly what the provider did.
func TestMonthWithoutAController(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	// 0.2 % of it is less than a unit, so nothing is reserved ahead that a crash could lose.
	yaml := plan("alchemy", "{limit: 480, per: month}", []int{1})
	f, c := startFleet(t, 3, yaml)
	judge(t, f.Provider, yaml)
	const share = 480 / 4 / 3
	month := func() status.Window { return c.status(f.ControlURL).Providers["alchemy"].Accounts[0].Windows[0] }
	serves := func(node int) bool {
		return c.Get(urls(f, "/alchemy")[node]+"/bytes/1").Status == http.StatusOK
	}
	spend := func(node, requests int) {
		t.Helper()
		c.Eventually("the node serves", func() bool { return serves(node) })
		for i := 1; i < requests; i++ {
			if !serves(node) {
				t.Fatalf("node %d refused request %d", node, i)
			}
		}
	}
	c.Eventually("the shares are stored", func() bool { return month().Standby == 3*share })
	<-time.After(2 * time.Second) // nothing shows from outside that the nodes have heard of them

	f.Controller.Kill()
	for node := range f.Nodes {
		spend(node, share/2)
	}
	f.Nodes[0].Kill()
	c.Transport.CloseIdleConnections()
	if err := f.RestartNode(0); err != nil {
		t.Fatal(err)
	}
	spend(0, share/2)
	if serves(0) {
		t.Error("the restarted node served more than its share")
	}

	if err := f.StartController(); err != nil {
		t.Fatal(err)
	}
	c.settled(f, 3)
	spend(0, 1)
	const spent = 2*share + 1
	c.Eventually("the controller has counted all", func() bool { return month().Used == spent })
	if u := counted(t, f.Provider); u.Used != spent*1000 {
		t.Errorf("the provider counted %s", u.Used)
	}
}
