package node

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

// unitsPlan has prices of every kind. Nothing is ever used up, and random failures open no breaker.
const unitsPlan = `
rate_limit: {}
circuit_breaker: {failure_threshold: 100000}
proxy: {cache_ttl: 10m}
plans:
  units:
    windows: {month: {limit: 1M, per: month}, throughput: {limit: 1M, per: 10s}}
    costs:
      - {rpc: eth_chainId, cost: 0}
      - {rpc: eth_getBalance, cost: 20.125, throughput: 7}
      - {rpc: "eth_*", cost: 26}
      - {path: "/status/*", http_method: GET, cost: 3.5}
      - {query: "dear=*", cost: 100}
    batch_extra: 0.25
    charge: {month: {except: [429, 403, -32601]}}
providers:
  alchemy:
    prefix: /alchemy/
    upstream: http://127.0.0.1:1
    plan: units
    protocol: jsonrpc
    auth: {type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}
    retry: {times: 2, delay: 1ms}
`

// enforce makes the fake provider count by the plans of the node's own configuration.
func (b *bench) enforce(document string) {
	b.T.Helper()
	doc, _, err := config.Parse([]byte(document))
	if err == nil {
		err = b.Provider.Enforce(doc, func(string) (string, bool) { return fakeprovider.DemoAlchemyKey, true }, true)
	}
	if err != nil {
		b.T.Fatal(err)
	}
}

// Whatever requests ask and however they end, the node has charged what the provider has
// counted.
func TestChargedIsWhatTheProviderCounts(t *testing.T) {
	b := start(t, 1, unitsPlan)
	b.enforce(unitsPlan)
	for round, fault := range []fakeprovider.Fault{
		{},
		{ErrorRate: 0.3, Status: 503},
		{ErrorRate: 0.3, Status: 429},
		{ResetRate: 0.3},
		{Latency: "20ms", ErrorRate: 0.2, ResetRate: 0.2},
	} {
		b.Fault(fault)
		e2e.Together(8, func(client int) {
			rng := rand.New(rand.NewPCG(uint64(round), uint64(client)))
			for range 60 {
				method, path, body := randomRequest(rng, fault.ResetRate > 0)
				_, _ = b.Try(method, b.URL(0)+"/alchemy"+path, body)
			}
		})
		b.equalUnits(fmt.Sprintf("round %d: %+v", round, fault))
	}
	b.abandoned()
	b.equalUnits("clients that left")
	long := strings.Repeat("a", 100_000) // too much to be held in memory
	balance := rpcCall(1, "eth_getBalance", `"`+long+`"`)
	for _, body := range []string{balance, "[" + balance + "," + rpcCall(2, "eth_blockNumber", "") + "]"} {
		if a := b.post(body); a.Status != 200 {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	}
	b.equalUnits("long bodies")
	if total := b.units("charged"); total < 1000 || b.units("refunded") < 100 || b.units("saved") < 100 {
		t.Errorf("charged %v, refunded %v, saved %v: the test asks for too little", total, b.units("refunded"), b.units("saved"))
	}
}

// The same where the account is soon used up: what a window refuses costs nothing, nor does
// the rest of a request that another window refuses. The provider has to refuse nothing.
func TestChargedToTheEnd(t *testing.T) {
	yaml := strings.Replace(unitsPlan, "month: {limit: 1M, per: month}, throughput: {limit: 1M, per: 10s}", "month: {limit: 4000, per: month}, throughput: {limit: 3000, per: day}", 1)
	b := start(t, 1, yaml)
	b.enforce(yaml)
	for round := range 12 {
		e2e.Together(8, func(client int) {
			rng := rand.New(rand.NewPCG(uint64(round), uint64(client)))
			for range 30 {
				method, path, body := randomRequest(rng, false)
				_, _ = b.Try(method, b.URL(0)+"/alchemy"+path, body)
			}
		})
		b.equalUnits(fmt.Sprintf("round %d", round))
	}
	windows := b.Provider.Usage(true)[0].Windows
	month, day := windows[0], windows[1]
	if month.Over() > 0 || day.Over() > 0 || month.Used < 3990*config.Unit && day.Used < 2990*config.Unit {
		t.Errorf("neither window is used up, or one too much: %+v, %+v", month, day)
	}
	if n := b.Provider.Stats(fakeprovider.Alchemy).ByStatus[429]; n > 0 {
		t.Errorf("the provider has refused %d requests", n)
	}
}

// abandoned are requests whose clients do not wait for the answer.
func (b *bench) abandoned() {
	hold := make(chan struct{})
	defer close(hold)
	b.Fault(fakeprovider.Fault{Hold: hold})
	e2e.Together(20, func(i int) {
		impatient := http.Client{Transport: b.Transport, Timeout: 200 * time.Millisecond}
		body := strings.NewReader(rpcCall(i, "eth_sendRawTransaction", ""))
		if answer, err := impatient.Post(b.URL(0)+"/alchemy", "application/json", body); err == nil {
			_ = answer.Body.Close()
			b.T.Errorf("answered with %d", answer.StatusCode)
		}
	})
	b.equalUnits("while the provider still works")
	b.Fault(fakeprovider.Fault{})
}

// randomRequest may be asked for one that can be sent again: if a connection ends without
// an answer after another request, only such a one is known not to have been counted.
func randomRequest(rng *rand.Rand, repeatable bool) (method, path, body string) {
	names := []string{"eth_chainId", "eth_getBalance", "eth_blockNumber", "net_version", "eth_sendRawTransaction", "eth_unknown"}
	if repeatable {
		names = names[:4]
	}
	call := func(id int) string {
		return rpcCall(id, names[rng.IntN(len(names))], fmt.Sprintf(`"0x%x"`, rng.IntN(20)))
	}
	switch rng.IntN(8) {
	case 0:
		return "GET", fmt.Sprintf("/status/%d", []int{200, 404, 403, 500}[rng.IntN(4)]), ""
	case 1:
		return "GET", fmt.Sprintf([]string{"/test?dear=%d", "/stream/%d", "/bytes/%d000"}[rng.IntN(3)], rng.IntN(100)), ""
	case 2:
		if !repeatable {
			return "POST", "", "no call"
		}
	case 3, 4, 5:
		var calls []string
		for id := range 1 + rng.IntN(5) {
			calls = append(calls, call(id))
		}
		return "POST", "", "[" + strings.Join(calls, ",") + "]"
	}
	return "POST", "", call(rng.IntN(9))
}

// units are those that the node has counted in the month, by result.
func (b *bench) units(result string) float64 {
	return b.series()[`api_proxy_units_total{provider="alchemy",account="default",result="`+result+`"}`]
}

// equalUnits compares the node's count with the provider's when both are at rest.
func (b *bench) equalUnits(what string) {
	b.T.Helper()
	b.Eventually("nothing in flight", func() bool {
		return b.Provider.Stats(fakeprovider.Alchemy).InFlight == 0 && b.series()["api_proxy_requests_in_flight"] == 0
	})
	month := b.Provider.Usage(true)[0].Windows[0]
	if got := b.units("charged"); got != float64(month.Used)/1000 {
		b.T.Errorf("%s: charged %v, the provider counted %v", what, got, month.Used)
	}
	if got := b.Nodes[0].Status().Providers["alchemy"].Accounts[0].Windows[0].Used; got != float64(month.Used)/1000 {
		b.T.Errorf("%s: /status shows %v, the provider counted %v", what, got, month.Used)
	}
}
