package process

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

// sharing runs a test with nodes that share their cache: in Redis, without a controller, and
// in NATS.
func sharing(t *testing.T, n int, test func(t *testing.T, nodes []*program, provider *fakeprovider.Server)) {
	const configuration = `
rate_limit: {global: {rate: 1000000}, per_ip: {rate: 1000000}, per_provider: {coingecko: {rate: 1000000}}}
proxy: {shared_cache_wait: 1s, cache_ttl: 60s, cache_size: 1MiB}
`
	run := func(t *testing.T, nodes []*program, provider *fakeprovider.Server) {
		for i, p := range nodes {
			p.Eventually("the node reaches the shared cache", func() bool { return p.metrics()["api_proxy_shared_cache_up"] == 1 })
			p.Eventually("the node has a share of the limit", func() bool {
				status, _, err := p.get(fmt.Sprint("/coingecko/test?ready=", i))
				return status == 200 && err == nil
			})
		}
		test(t, nodes, provider)
	}
	t.Run("redis", func(t *testing.T) {
		redis, provider, nodes := e2e.StartRedis(t), startProvider(t), make([]*program, n)
		for i := range nodes {
			nodes[i] = runIn(t, redis.Environment(), configuration+fmt.Sprintf(`
providers: {coingecko: {upstream: "http://%s/coingecko", cache_mode: default, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}}
`, provider.Addr()), "-")
		}
		run(t, nodes, provider)
	})
	t.Run("nats", func(t *testing.T) {
		f, err := rig.StartFleet(t.TempDir(), "open-sesame", n, e2e.Document(t, configuration))
		if err != nil {
			t.Fatal(err)
		}
		nodes := make([]*program, n)
		for i, p := range f.Nodes {
			nodes[i] = &program{p, e2e.NewClient(t), strings.TrimPrefix(f.NodeURLs[i], "http://")}
			nodes[i].State = p.Output
		}
		t.Cleanup(func() {
			for _, p := range nodes {
				p.Transport.CloseIdleConnections()
			}
			if err := f.Stop(); err != nil {
				t.Error(err)
			}
		})
		run(t, nodes, f.Provider)
	})
}

// A node is killed while others wait for the answer to its question: one of them asks, and
// all are answered. Afterwards each node has it.
func TestKilledClaimer(t *testing.T) { sharing(t, 3, killClaimer) }

func killClaimer(t *testing.T, nodes []*program, provider *fakeprovider.Server) {
	before := provider.Stats(fakeprovider.CoinGecko).Arrivals
	arrivals := func() int64 { return provider.Stats(fakeprovider.CoinGecko).Arrivals - before }
	hold := make(chan struct{})
	if err := provider.SetFault(fakeprovider.Fault{Hold: hold, Count: 1}); err != nil {
		t.Fatal(err)
	}
	go func() { _, _, _ = nodes[0].get("/coingecko/test") }() // which is never answered
	nodes[0].Eventually("the question is asked", func() bool { return arrivals() == 1 })
	began := time.Now()
	waiting := make(chan struct{})
	go func() {
		defer close(waiting)
		e2e.Together(40, func(i int) {
			if status, body, err := nodes[1+i%2].get("/coingecko/test"); status != 200 || err != nil {
				t.Errorf("%d %s, %v", status, body, err)
			}
		})
	}()
	nodes[1].Eventually("others wait", func() bool { return nodes[1].metrics()[`api_proxy_shared_cache_requests_total{result="miss"}`] > 0 })
	nodes[0].Kill()
	<-waiting
	close(hold)
	t.Logf("all were answered after %v", time.Since(began).Round(time.Millisecond))
	if n := arrivals(); n != 2 {
		t.Errorf("%d questions", n)
	}
}

// What one node has asked another one finds, also of many keys. The log has what that costs
// in processor time, compared with a hit in the node's own cache: each some keys long, in
// turns, so that what else the machine does weighs the same on all.
func TestSharedHits(t *testing.T) {
	e2e.Slow(t)
	sharing(t, 2, compareHits)
}

func compareHits(t *testing.T, nodes []*program, provider *fakeprovider.Server) {
	const keys, turn = 10_000, 500
	ask := func(node *program, first int) time.Duration {
		before := node.resources().CPU
		e2e.Together(workers, func(worker int) {
			for i := first + worker; i < first+turn; i += workers {
				// 429 is of a limit whose share took too long to come, on a busy machine.
				if status, _, err := node.get(fmt.Sprint("/coingecko/test?key=", i)); status != 200 && status != 429 || err != nil {
					t.Error(status, err)
					return
				}
			}
		})
		return node.resources().CPU - before
	}
	var miss, shared, own time.Duration
	for first := 0; first < keys; first += turn {
		miss += ask(nodes[0], first)
		shared += ask(nodes[1], first)
		own += ask(nodes[1], first)
	}
	t.Logf("processor time of a miss %v, of a hit in the shared cache %v, in the node's own %v: %.2f times that", miss/keys, shared/keys, own/keys, float64(shared)/float64(own))
	if n := provider.Stats(fakeprovider.CoinGecko).Arrivals; n > keys*102/100 {
		t.Errorf("%d questions for %d keys", n, keys)
	}
}
