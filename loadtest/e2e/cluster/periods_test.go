package cluster

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// All processes are killed again and again. What was spent stays spent, and next to nothing
// is lost.
func TestAllKilledInAPeriod(t *testing.T) {
	t.Parallel()
	stops, limit := 1, 5000
	if long() {
		stops, limit = 5, 20_000
	}
	costs := []int{1, 2, 3, 5, 7, 10}
	yaml := clustertest.Plan("alchemy", fmt.Sprintf("{limit: %d, per: month}", limit), costs)
	f, c := startFleet(t, 3, yaml)
	clustertest.Judge(t, f.Provider, yaml)
	used := func() int { return int(f.Provider.Usage(false)[0].Windows[0].Used / config.Unit) }
	for stop := range stops {
		killed := make(chan struct{})
		go func() {
			defer close(killed)
			for used() < limit*(stop+1)/(stops+1) {
				<-time.After(time.Millisecond)
			}
			all := append([]*rig.Process{f.Controller}, f.Nodes...)
			e2e.Together(len(all), func(i int) { all[i].Kill() })
		}()
		c.Transport.CloseIdleConnections()
		for !f.Nodes[0].Ended() {
			c.Spend(8, 0, time.Now().Add(100*time.Millisecond), costs, urls(f, "/alchemy"))
		}
		<-killed
		restart(c, f)
	}
	for cost := costs; len(cost) > 0; {
		before := used()
		c.Spend(8, 0, time.Now().Add(500*time.Millisecond), cost, urls(f, "/alchemy"))
		if used() == before {
			cost = cost[:len(cost)-1]
		}
	}
	t.Logf("%d of %d units were used", used(), limit)
	if used() > limit || used()*100 < limit*98 {
		t.Error("want 98 to 100 %")
	}
}

// restart starts all processes again that were killed.
func restart(c *clustertest.Admin, f *rig.Fleet) {
	c.T.Helper()
	if err := f.StartController(); err != nil {
		c.T.Fatal(err)
	}
	for i := range f.Nodes {
		if err := f.RestartNode(i); err != nil {
			c.T.Fatal(err)
		}
	}
	awaitFleet(c, f, len(f.Nodes))
}
