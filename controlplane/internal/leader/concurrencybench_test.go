package leader

import (
	"fmt"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
)

// reportOpen lets the next node confirm its share of a limit, and report so many open requests.
func (c *crowd) reportOpen(name string, open int) {
	r := &c.reports[(c.count+1)%len(c.reports)]
	own, heard := r.Sockets[name], c.answers[r.Node]
	if sent, ok := heard.Sockets[name]; ok {
		own.Share, own.Stamp = sent.Share, heard.Nonce
	}
	own.Open = open
	r.Sockets = map[string]quota.SocketReport{name: own}
	c.report(false)
}

func TestLoweredLimitEndsTheDivision(t *testing.T) {
	c, name := newCrowd(t, 10), config.ConcurrencyLimit("p0")
	limit := func(most int) {
		c.Configure(c.now, parse(t, fmt.Sprintf(`providers: {p0: {upstream: "http://127.0.0.1:1", max_concurrent: %d}}`, most)), status.Config{Revision: c.Revision() + 1})
	}
	want := func(least, most int) {
		t.Helper()
		if share := c.nodes[c.reports[c.count%len(c.reports)].Node].sockets[name].share; share < least || share > most {
			t.Fatalf("the share is %d, want %d to %d", share, least, most)
		}
	}
	c.window = 0
	limit(100)
	for range 100 {
		c.reportOpen(name, 0)
	}
	want(10, 10)
	c.step = 0
	limit(10)
	c.reportOpen(name, 0)
	want(0, 1)
}

// BenchmarkReportWithConcurrency adds a limit that is unused, as max_connections in CoinGecko's paid presets,
// or whose use changes with each report.
func BenchmarkReportWithConcurrency(b *testing.B) {
	for _, nodes := range []int{10, 100, 1000} {
		for busy, use := range []string{"unused", "busy"} {
			b.Run(fmt.Sprintf("nodes=%d/%s", nodes, use), func(b *testing.B) {
				c := newCrowd(b, nodes)
				c.window, c.socketLimits["p0"] = 0, 10+4*nodes*busy
				for range 4 * nodes {
					c.reportOpen("p0", 0)
				}
				for b.Loop() {
					c.reportOpen("p0", c.count/nodes%2*busy)
				}
			})
		}
	}
}
