package clients

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// differential is a provider made of go-ethereum nodes, proxy nodes before it, and their history.
type differential struct {
	*testing.T
	script   *script
	provider *provider
	history  *history
	urls     []string
	client   *http.Client
	serial   atomic.Int64
}

// The breaker stays closed, so that the spare serves only hedges and requests that have failed.
const differentialConfig = `rate_limit: {}
circuit_breaker: {failure_threshold: 1000}
plans: {ample: {windows: {second: {limit: 1M, per: 1s, shape: bucket}}}}
providers:
  api: {prefix: /api/, upstream: %q, auth: {type: none}, protocol: jsonrpc, websocket: {}, cache_ttl: %v, jsonrpc: {%s}, %s}
`

func newDifferential(t *testing.T, s *script, f fault, nodes int, settings string) *differential {
	d := &differential{T: t, script: s, history: &history{}, client: &http.Client{Timeout: e2e.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}}
	d.provider = &provider{fault: f, history: d.history, head: startGeth(t, s), late: startGeth(t, s)}
	accounts := ""
	if f == badSpare {
		accounts = fmt.Sprintf("plan: ample, hedge: {after: %v}, order: [main], accounts: {main: {}, spare: {upstream: %q}}", slowResponse/3, serve(t, http.HandlerFunc(d.provider.serveSpare)))
	}
	doc, _, err := config.Parse(fmt.Appendf(nil, differentialConfig, serve(t, http.HandlerFunc(d.provider.serveMain)), cacheTTL, settings, accounts))
	check(t, err)
	o := cluster.Options{
		Nodes: nodes, Listen: "127.0.0.1:0", Config: doc, RealProviders: true, Dir: t.TempDir(), LogDir: t.TempDir(),
		Lookup: func(string) (string, bool) { return "", false },
		Node:   func(_ int, o *node.Options) { o.DrainDelay, o.DrainTimeout = 0, time.Second },
	}
	if nodes > 1 {
		o.ControlListen = "127.0.0.1:0"
	}
	rig.AvoidMidnight(t)
	c, err := cluster.Start(o)
	check(t, err)
	t.Cleanup(func() { check(t, c.Stop(context.Background())) })
	t.Cleanup(d.client.CloseIdleConnections)
	if nodes > 1 {
		check(t, c.WaitConverged(t.Context(), nodes))
	}
	for i := range nodes {
		d.urls = append(d.urls, c.URL(i)+"/api/")
	}
	d.provider.advance(t, 0)
	return d
}

// play runs the script. Sockets open halfway, so that polls and pushed blocks each have to move the head.
func (d *differential) play() {
	var bots []func()
	for _, c := range d.script.about(atLatest, atLatest) {
		d.read(0, c)
	}
	for step := 1; step < len(reorgDepths); step++ {
		if step == len(reorgDepths)/2 {
			bots = append(bots, d.subscribe(0, "newHeads"), d.subscribe(len(d.urls)-1, "logs", struct{}{}))
		}
		d.readDuring(step)
	}
	for _, finish := range bots {
		finish()
	}
}

func TestResultsThroughReorganisations(t *testing.T) {
	s := newScript(t)
	for _, f := range []fault{noFault, lateBackend, badSpare} {
		var running sync.WaitGroup // The runs mostly wait, so more go side by side than t.Parallel allows.
		for _, nodes := range []int{1, 3} {
			for _, chain := range []string{"", ", chain: evm"} {
				running.Go(func() {
					t.Run(fmt.Sprintf("%s, %d nodes%s", f, nodes, chain), func(t *testing.T) {
						d := newDifferential(t, s, f, nodes, fmt.Sprint("latest_ttl: ", latestTTL, chain))
						d.play()
						d.report(chain != "")
					})
				})
			}
		}
		running.Wait()
	}
}

// With a latest_ttl of an hour only the leader's relay can end the other nodes' results.
func TestReceiptEndsLatestOnAllNodes(t *testing.T) {
	s := newScript(t)
	d, balance := newDifferential(t, s, noFault, 3, "latest_ttl: 1h"), s.calls[0]
	for node := range d.urls {
		for other := range d.urls {
			d.read(other, balance)
		}
		step := node + 1
		d.provider.advance(t, step)
		for _, c := range s.about(heightAt(step), heightAt(step)) {
			if c.Method == "eth_getTransactionReceipt" {
				equal(t, "receipt", d.read(node, c), c.replies[step])
			}
		}
		equal(t, "balance after the receipt", d.read(node, balance), balance.replies[step])
		began := time.Now()
		for d.read((node+1)%3, balance) != balance.replies[step] {
			if time.Since(began) > e2e.Patience {
				t.Fatal("another node still serves the balance before the receipt")
			}
		}
		t.Log("another node saw the block after", time.Since(began))
	}
}
