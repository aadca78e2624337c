package cluster

import (
	"fmt"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
)

func TestBrokenPagesCountOnceInTheCluster(t *testing.T) {
	e2e.Virtual(t, testBrokenPagesCountOnceInTheCluster)
}

func testBrokenPagesCountOnceInTheCluster(t *testing.T) {
	b := start(t, 3, clustertest.HighLimits)
	b.Fault(fakeprovider.Fault{Provider: "coingecko", ErrorRate: 1})
	page := func(node, n int) {
		a := b.Get(fmt.Sprintf("%s/coingecko/page%d", b.URL(node), n))
		if a.Status != 500 {
			t.Fatalf("page %d at node %d: %d %s", n, node, a.Status, a.Body)
		}
	}
	for node := range 3 {
		page(node, 0)
		page(node, 1+node)
	}
	b.Eventually("the leader counts four pages", func() bool { return b.Controller.Status().Providers["coingecko"].Failures == 4 })
	b.Everywhere("coingecko", clustertest.Closed)
	page(0, 4)
	b.Everywhere("coingecko", "open")
}
