package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// The benchmarks below are run with make bench-cluster: 300 rounds each, on an
// otherwise idle machine.

// BenchmarkPutApplied is a changed limit, from the sending of the request to the
// answer that all ten nodes run it. Promised: p99 25 ms.
func BenchmarkPutApplied(b *testing.B) {
	c := start(b, 10, clustertest.HighLimits)
	var took []time.Duration
	for i := 0; b.Loop(); i++ {
		begin := time.Now()
		o := c.Change("PUT", "/api/v1/limits/per_ip?wait=30s", fmt.Sprintf(`{"rate":%d}`, 500_000+i))
		took = append(took, time.Since(begin))
		if o.Applied != 10 {
			b.Fatalf("%+v", o)
		}
	}
	percentiles(b, took)
}

// BenchmarkPurge is a purge of one answer, from the sending of the request to the
// answer that all nodes have purged.
func BenchmarkPurge(b *testing.B) {
	for _, nodes := range []int{3, 10} {
		b.Run(fmt.Sprint(nodes, " nodes"), func(b *testing.B) {
			c := start(b, nodes, clustertest.Unlimited, clustertest.Cached)
			var took []time.Duration
			for b.Loop() {
				c.Copies("/zerion/test")
				begin := time.Now()
				o := c.Purge(`{"exact":"/zerion/test"}`, "?wait=60s")
				took = append(took, time.Since(begin))
				if o.Acknowledged != nodes || o.Entries != nodes {
					b.Fatalf("%+v", o)
				}
			}
			percentiles(b, took)
		})
	}
}

// BenchmarkOpenEverywhere is the fifth of five failures on five nodes, from the
// sending of its request to the moment at which all ten nodes refuse. Promised:
// p99 15 ms.
func BenchmarkOpenEverywhere(b *testing.B) {
	c := start(b, 10, clustertest.Breakers("1h"))
	c.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1})
	var took []time.Duration
	for b.Loop() {
		for i := range 4 {
			c.Get(c.URL(i) + "/zerion/test")
		}
		c.Eventually("four failures are known", func() bool { return c.Controller.Status().Providers["zerion"].Failures == 4 })
		begin := time.Now()
		c.Get(c.URL(4) + "/zerion/test")
		for i := range c.Nodes {
			for c.BreakerState(i, "zerion") != "open" {
				<-time.After(100 * time.Microsecond)
			}
		}
		took = append(took, time.Since(begin))
		c.API("POST", "/api/v1/breakers/zerion/reset", "")
		c.Everywhere("zerion", clustertest.Closed)
	}
	percentiles(b, took)
}

// BenchmarkCloseEverywhere is an answer 429 at one of ten nodes, from the sending of the
// request to the moment at which no node uses the account. Promised: p99 15 ms.
func BenchmarkCloseEverywhere(b *testing.B) {
	c := start(b, 10, strings.ReplaceAll(clustertest.TwoAccounts, "else: 50ms", "window: month, else: 200ms"), clustertest.SpareKey)
	by := func(i int) string { return c.Get(c.URL(i) + "/alchemy/status/200").Header.Get("X-Provider-Account") }
	var took []time.Duration
	for b.Loop() {
		for i := range c.Nodes {
			c.Eventually("the main account serves", func() bool { return by(i) == "main" })
		}
		c.Fault(fakeprovider.Fault{Provider: "alchemy", ErrorRate: 1, Status: 429, Count: 1})
		begin, served := time.Now(), make(chan string, 1)
		go func() { served <- by(0) }() // which may have to wait for units of the spare account
		for i := range c.Nodes {
			for c.Nodes[i].Status().Providers["alchemy"].Accounts[0].State == status.AccountOK {
				if time.Since(begin) > 150*time.Millisecond {
					b.Fatalf("node %d has not heard of it", i)
				}
				<-time.After(100 * time.Microsecond)
			}
		}
		took = append(took, time.Since(begin))
		if account := <-served; account != "spare" {
			b.Fatalf("a refused request was served by %q", account)
		}
	}
	percentiles(b, took)
}

func percentiles(b *testing.B, took []time.Duration) {
	slices.Sort(took)
	for _, p := range []int{50, 99} {
		b.ReportMetric(float64(took[len(took)*p/100].Microseconds())/1000, fmt.Sprintf("p%d-ms", p))
	}
}

// BenchmarkMiss is a request that needs the provider, with and without a shared cache.
// Promised: that adds 0.6 ms at most to the median.
func BenchmarkMiss(b *testing.B) {
	for _, in := range []string{config.SharedOff, config.SharedNATS, config.SharedRedis} {
		b.Run(in, func(b *testing.B) {
			changes := []func(o *cluster.Options){func(o *cluster.Options) { o.Config.Proxy.SharedCache = in }}
			if in == config.SharedRedis {
				changes = append(changes, clustertest.InRedis(e2e.StartRedis(b)))
			}
			c := start(b, 1, clustertest.Unlimited, changes...)
			if in != config.SharedOff {
				c.SharesAt(0)
			}
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				url := fmt.Sprint(c.URL(0), "/coingecko/test?key=", i)
				begin := time.Now()
				c.Get(url)
				took = append(took, time.Since(begin))
			}
			percentiles(b, took)
		})
	}
}
