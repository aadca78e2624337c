package node

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/config"
)

// twoServers is a provider whose spare account is at another company. The upstreams are the
// arguments.
const twoServers = `
rate_limit: {}
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 300ms}
plans:
  calls: {windows: {month: {limit: 1M, per: month}}, costs: [{rpc: "eth_*", cost: 20}], charge: {month: {except: [401, 402, 429]}},
    signals: [{status: 402, means: spent, else: 300ms}, {status: 401, means: bad_key}, {status: 429, means: slow_down, else: 20ms}]}
providers:
  rpc:
    upstream: "http://%s/alchemy"
    protocol: jsonrpc
    auth: {type: path, template: "/v2/{key}"}
    timeout: {read: 2s} # of the spare account too, which must not fail on a busy machine
    retry: {times: 0}
    plan: calls
    accounts:
      main:  {keys: [{value_env: MAIN_KEY}]}
      spare: {upstream: "http://%s/alchemy", keys: [{value_env: SPARE_KEY}]}
`

// keysByName has a secret for each variable.
func keysByName(name string) (string, bool) { return "secret-of-" + name, true }

// newProvider is a fake provider of its own that counts by the plans of a document.
func newProvider(t *testing.T) *fakeprovider.Server {
	t.Helper()
	p := fakeprovider.New(fakeprovider.Options{Blocks: true})
	if err := p.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// Whatever happens to the main account's server, callers notice nothing, both providers
// have counted what the node has charged, and the main one is used again by itself.
func TestFailoverBetweenAccounts(t *testing.T) {
	main, spare := newProvider(t), newProvider(t)
	yaml := fmt.Sprintf(twoServers, main.Addr(), spare.Addr())
	b := start(t, 1, yaml, func(o *cluster.Options) {
		o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.Lookup, o.DebugAdmittedAt = 0, keysByName, true }
	})
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []*fakeprovider.Server{main, spare} {
		if err := p.Enforce(doc, keysByName, true); err != nil {
			t.Fatal(err)
		}
	}
	var id atomic.Int64
	load := func(requests int, method string) (failed int64) {
		const clients = 10
		var failures atomic.Int64
		e2e.Together(clients, func(int) {
			for range requests / clients {
				a, err := b.Try("POST", b.URL(0)+"/rpc", rpcCall(int(id.Add(1)), method, `"0x1"`))
				if (err != nil || a.Status != 200) && failures.Add(1) == 1 {
					t.Log(a.Status, a.Body, err)
				}
			}
		})
		return failures.Load()
	}
	served := func(p *fakeprovider.Server) int64 { return p.Stats(fakeprovider.Alchemy).Arrivals }
	const reads, writes = "eth_getBalance", "eth_sendRawTransaction"
	for _, row := range []struct {
		name   string
		fault  fakeprovider.Fault
		method string
	}{
		{"it breaks connections", fakeprovider.Fault{ResetRate: 1}, reads},
		{"it does not answer", fakeprovider.Fault{HangRate: 1}, reads},
		{"it is overloaded", fakeprovider.Fault{ErrorRate: 1, Status: 503}, reads},
		{"it fails now and then", fakeprovider.Fault{ErrorRate: 0.3, Status: 502}, reads},
		{"it is asked too fast", fakeprovider.Fault{ErrorRate: 0.3, Status: 429}, writes},
		{"it is spent", fakeprovider.Fault{ErrorRate: 1, Status: 402}, writes},
		{"it does not take the key", fakeprovider.Fault{ErrorRate: 1, Status: 401}, writes},
	} {
		t.Run(row.name, func(t *testing.T) {
			before := served(main)
			const own = 4 // The node may ask for the chain's id and head.
			if n := load(100, row.method); n != 0 || served(main)-before < 100 || served(main)-before > 100+own {
				t.Errorf("%d of 100 failed, %d reached the main account, before anything has happened", n, served(main)-before)
			}
			if err := main.SetFault(row.fault); err != nil {
				t.Fatal(err)
			}
			if n := load(3000, row.method); n != 0 {
				t.Errorf("%d of 3,000 requests failed", n)
			}
			main.ClearFaults()
			if row.fault.Status == 401 {
				if err := b.Nodes[0].Reload(); err != nil { // else the key stays out of use
					t.Fatal(err)
				}
			}
			b.Eventually("the main account is used again", func() bool {
				before := served(spare)
				return load(10, row.method) == 0 && served(spare) == before
			})
			b.Eventually("nothing in flight", func() bool {
				return main.Stats(fakeprovider.Alchemy).InFlight+spare.Stats(fakeprovider.Alchemy).InFlight == 0
			})
			for i, account := range []string{"main", "spare"} {
				b.Eventually(account+" is charged what its provider has counted", func() bool { // A request for the head may be on its way.
					charged := b.series()[`api_proxy_units_total{provider="rpc",account="`+account+`",result="charged"}`]
					return charged == float64([]*fakeprovider.Server{main, spare}[i].Usage(true)[i].Windows[0].Used)/1000
				})
			}
		})
	}
}

// A node without a controller remembers over a restart that a month is spent. SIGHUP tries
// the account again.
func TestSpentAccountOutlivesTheProcess(t *testing.T) {
	provider, dir := newProvider(t), t.TempDir()
	doc := e2e.Document(t, fmt.Sprintf(`
rate_limit: {}
plans: {p: {windows: {month: {limit: 1M, per: month}}, signals: [{status: 402, means: spent}]}}
providers: {alchemy: {upstream: "http://%s/alchemy", auth: {type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}, plan: p}}
`, provider.Addr()))
	client := e2e.NewClient(t)
	begin := func() *e2e.Node {
		return e2e.StartNode(t, doc, slog.LevelError, func(o *node.Options) {
			o.DataDir, o.Lookup = dir, func(string) (string, bool) { return fakeprovider.DemoAlchemyKey, true }
		})
	}
	n := begin()
	status := func() int { return client.Get("http://" + n.Addr().String() + "/alchemy/status/200").Status }
	if err := provider.SetFault(fakeprovider.Fault{ErrorRate: 1, Status: 402, Count: 1}); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if got := status(); got != 429 {
			t.Errorf("a spent month: %d", got)
		}
	}
	client.Transport.CloseIdleConnections()
	n.Stop()
	n = begin()
	if got := status(); got != 429 || provider.Stats(fakeprovider.Alchemy).Arrivals != 1 {
		t.Errorf("after a restart: %d, %d requests have reached the provider", got, provider.Stats(fakeprovider.Alchemy).Arrivals)
	}
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := status(); got != 200 {
		t.Errorf("after SIGHUP: %d", got)
	}
	client.Transport.CloseIdleConnections()
}
