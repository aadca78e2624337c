package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// free is an account with Alchemy's free plan, beside another that has no short window: its
// units are there when it is needed, however busy the machine is.
const free = `
rate_limit: {}
proxy: {cache_ttl: 1h}
plans: {payg: {unit: CU, windows: {month: {limit: 1G, per: month}}}}
providers:
  alchemy:
    prefix: /alchemy
    upstream: http://127.0.0.1:1
    protocol: jsonrpc
    auth: {type: path, template: "/v2/{key}"}
    plan: alchemy-free
    show_account: true
    retry: {times: 0}
    accounts:
      main: {renews: {day: 31}, keys: [{name: a, value_env: A}]}
      spare: {plan: payg, keys: [{name: b, value_env: B}]}
`

// alchemy is a cluster that asks it.
type alchemy struct {
	*bench
	calls atomic.Int64
}

// ask sends a call that no cache has an answer to. It returns the status and the account.
func (a *alchemy) ask(node int, method string) string {
	a.T.Helper()
	call := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":["0x%x","latest"]}`, method, a.calls.Add(1))
	answer := a.Send("POST", a.URL(node)+"/alchemy", call)
	return fmt.Sprint(answer.Status, " ", answer.Header.Get("X-Provider-Account"))
}

// everyone sends a call through each node.
func (a *alchemy) everyone() string {
	a.T.Helper()
	const method = "eth_getBalance"
	return a.ask(0, method) + ", " + a.ask(1, method) + ", " + a.ask(2, method)
}

// main is the account, as the API shows it.
func (a *alchemy) main() status.Account {
	a.T.Helper()
	var all struct{ Accounts []status.Account }
	clustertest.Decode(a.T, a.API("GET", "/api/v1/accounts", "").Body, &all)
	return all.Accounts[0]
}

// charged is what the provider has counted in the main account's month.
func (a *alchemy) charged() config.Units { return a.Provider.Usage(false)[0].Windows[0].Used }

// agrees reports whether the cluster has counted the same.
func (a *alchemy) agrees() bool {
	return a.main().Windows[0].Used == float64(a.charged())/float64(config.Unit)
}

// order does what an operator does with the main account, and waits until all nodes know it.
func (a *alchemy) order(order string) {
	a.T.Helper()
	method, path, _ := strings.Cut(order, " ")
	body := ""
	if method == "PUT" {
		a.Eventually("the nodes have reported what they used", a.agrees)
		body = fmt.Sprintf(`{"used":%s}`, a.charged())
	}
	a.API(method, "/api/v1/accounts/alchemy/main/"+path+"?wait=10s", body)
}

// What Alchemy says to one node holds for all. Refused calls cost nothing and go on to the
// other account, those that change something, too.
func TestAlchemyRefuses(t *testing.T) { e2e.Virtual(t, testAlchemyRefuses) }

func testAlchemyRefuses(t *testing.T) {
	a := &alchemy{bench: start(t, 3, free, ownSecrets)}
	a.enforce(free, nil)
	const main, spare = "200 main, 200 main, 200 main", "200 spare, 200 spare, 200 spare"
	// Only what the provider answers shall move a call to the other account.
	a.API("PATCH", "/api/v1/config?wait=10s", `{"plans":{"alchemy-free":{"windows":{"throughput":{"limit":"1G"}}}}}`)
	a.API("POST", "/api/v1/accounts/alchemy/main/pause?wait=10s", "")
	a.Eventually("the spare account serves", func() bool { return a.everyone() == spare })
	a.API("POST", "/api/v1/accounts/alchemy/main/resume?wait=10s", "")
	a.Eventually("the main account serves", func() bool { return a.everyone() == main })
	for _, row := range []struct {
		status       int
		code         int
		message      string
		answer       string
		account, key string // states after it
		order        string // that ends it
	}{
		{429, 429, "Your app has exceeded its compute units per second capacity.", "200 ", "", "ok", ""},
		{429, 429, "Monthly capacity limit exceeded. Visit ...", "200 spare", "spent", "ok", "PUT windows/month/used"},
		{403, -32600, "Monthly capacity limit exceeded.", "200 spare", "spent", "ok", "PUT windows/month/used"},
		{200, 429, "Monthly capacity limit exceeded.", "200 spare", "spent", "ok", "PUT windows/month/used"},
		{403, -32600, "App is inactive", "200 spare", "no_key", "rejected", "POST keys/a/enable"},
		{403, -32600, "ETH_MAINNET is not enabled for this app.", "403 main", "ok", "ok", ""},
	} {
		name := fmt.Sprint(row.status, " ", row.message)
		used := a.charged()
		a.Fault(fakeprovider.Fault{Provider: "alchemy", ErrorRate: 1, Count: 1, Status: row.status,
			Body: fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":%q}}`, row.code, row.message)})
		if got := a.ask(0, "eth_sendRawTransaction"); !strings.HasPrefix(got, row.answer) {
			t.Errorf("%s: %s, want %s", name, got, row.answer)
		}
		if now := a.charged(); now != used {
			t.Errorf("%s: the provider has charged %s", name, now-used)
		}
		if row.account != "" {
			a.Eventually(name+": the account is "+row.account, func() bool { return a.main().State == row.account && a.main().Keys[0].State == row.key })
		}
		if row.order != "" {
			a.Eventually(name+": all nodes use the spare account", func() bool { return a.everyone() == spare })
			a.order(row.order)
		}
		a.Eventually(name+": the main account serves again", func() bool { return a.everyone() == main })
	}
	if state := a.Breaker("alchemy").State; state != "closed" {
		t.Errorf("the breaker is %s", state)
	}
	a.Eventually("the month is what the provider has counted, and ends on the 31st", func() bool {
		return a.agrees() && a.main().Windows[0].ResetsAt.Day() >= 28
	})
}

// Of a batch whose second call is refused the others are paid for and stored. One error for a
// whole batch goes to each call, and nothing of it is paid for or stored.
func TestAlchemyRefusesInABatch(t *testing.T) { e2e.Virtual(t, testAlchemyRefusesInABatch) }

func testAlchemyRefusesInABatch(t *testing.T) {
	a := &alchemy{bench: start(t, 3, free, ownSecrets)}
	a.enforce(free, map[string]config.PlanWindow{"alchemy-free/throughput": {Limit: 100}})
	a.API("POST", "/api/v1/accounts/alchemy/spare/pause?wait=10s", "")
	call := func(id int, method, params string) string {
		return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":[%s]}`, id, method, params)
	}
	batch := func(calls ...string) (answer string) {
		a.Eventually("the leader has lent units in time", func() bool { // the window is thin: a request waits 20 ms for them
			answer = a.Send("POST", a.URL(0)+"/alchemy", "["+strings.Join(calls, ",")+"]").Body
			return !strings.Contains(answer, "3000 CU per 10s is used up")
		})
		return answer
	}
	expect := func(when string, arrivals int64, units config.Units) {
		t.Helper()
		month := a.charged()
		if n := a.Provider.Stats(fakeprovider.Alchemy).Arrivals; n != arrivals || month != units*config.Unit {
			t.Errorf("%s: %d requests of %s units have reached the provider, want %d of %d", when, n, month, arrivals, units)
		}
	}
	block, price := call(1, "eth_blockNumber", ""), call(3, "eth_gasPrice", "")
	if got := batch(block, call(2, "eth_getBlockReceipts", `"latest"`), price); strings.Count(got, `"result"`) != 2 || !strings.Contains(got, `"id":2,"error":{"code":429`) {
		t.Error(got)
	}
	expect("a call is refused", 1, 30)
	if got := batch(block, price); strings.Count(got, `"result"`) != 2 {
		t.Error(got)
	}
	expect("its neighbours are stored", 1, 30)

	a.Eventually("the account is open", func() bool { return a.ask(0, "eth_getBalance") == "200 main" })
	const one = `{"jsonrpc":"2.0","id":null,"error":{"code":429,"message":"compute units per second capacity"}}`
	a.Fault(fakeprovider.Fault{Provider: "alchemy", ErrorRate: 1, Count: 1, Status: 200, Body: one})
	chain, balance := call(4, "eth_chainId", ""), call(5, "eth_getBalance", `"0xa","latest"`)
	forEachCall := "[" + strings.Replace(one, "null", "4", 1) + "," + strings.Replace(one, "null", "5", 1) + "]"
	if got := batch(chain, balance); strings.TrimSpace(got) != forEachCall {
		t.Error(got)
	}
	expect("one error for all", 3, 50)
	a.Eventually("the account is open again", func() bool { return strings.Count(batch(chain, balance), `"result"`) == 2 })
	expect("nothing of it was stored", 4, 70)
}

// patiently asks a node until it does not refuse for a window of a second.
func (b *bench) patiently(url string) (a e2e.Answer) {
	b.T.Helper()
	b.Eventually(url+" is sent", func() bool { a = b.Get(url); return a.Status != 429 || a.Header.Get("Retry-After") != "1" })
	return a
}

// Zerion tells with each answer what is left of the day. When that is nothing, no node sends
// anything until the day is over by the provider's clock, which is not that of the plan.
func TestZerionCountsDown(t *testing.T) { e2e.Virtual(t, testZerionCountsDown) }

func testZerionCountsDown(t *testing.T) {
	const yaml = `
rate_limit: {}
proxy: {cache_ttl: 1h}
providers:
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", plan: zerion-developer, cache_mode: default, retry: {times: 0}, auth: {type: basic, username_env: KEY}}
`
	b := start(t, 3, yaml, ownSecrets)
	inAnHour := time.Now().UTC().Add(time.Hour)
	b.enforce(yaml, map[string]config.PlanWindow{"zerion-developer/day": {Limit: 3, At: config.ClockTime{Time: config.Duration(inAnHour.Sub(inAnHour.Truncate(24 * time.Hour)).Truncate(time.Minute))}}})
	b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1, Count: 1, Status: 202, Body: `{"data":null}`})
	url := b.URL(0) + "/zerion/test"
	for i, want := range []int{202, 200, 200} { // what is still being put together is not stored, the rest is
		if a := b.patiently(url); a.Status != want {
			t.Errorf("request %d: %d %s", i, a.Status, a.Body)
		}
	}
	arrived := func() int64 { return b.Provider.Stats(fakeprovider.Zerion).Arrivals }
	if arrived() != 2 || b.Provider.Usage(false)[0].Windows[0].Used != 2*config.Unit {
		t.Errorf("%d requests have reached the provider: %+v", arrived(), b.Provider.Usage(false))
	}
	if a := b.patiently(url + "?last"); a.Status != 200 {
		t.Errorf("%d %s", a.Status, a.Body)
	}
	b.Eventually("the day is spent", func() bool { return b.Account().State == "spent" })
	b.wouldRefuse("/zerion/test?more")
	for i := range b.Nodes {
		a := b.patiently(b.URL(i) + "/zerion/test?more")
		if wait, _ := strconv.Atoi(a.Header.Get("Retry-After")); a.Status != 429 || wait <= 3500 || wait > 3600 {
			t.Errorf("node %d: %d %s", i, a.Status, a.Body)
		}
	}
	if arrived() != 3 {
		t.Errorf("%d requests have reached the provider, want 3", arrived())
	}
}

// All that Etherscan answers has status 200, refusals too.
func TestEtherscanSays200(t *testing.T) { e2e.Virtual(t, testEtherscanSays200) }

func testEtherscanSays200(t *testing.T) {
	const yaml = `
rate_limit: {}
proxy: {cache_ttl: 1h}
providers:
  etherscan: {prefix: /etherscan/, upstream: "http://127.0.0.1:1", plan: etherscan-free, cache_mode: default, auth: {type: query, param: apikey, value_env: KEY}}
`
	b := start(t, 3, yaml, ownSecrets)
	b.enforce(yaml, nil)
	// Of three calls a second the leader lends each one, and a repeated call would wait only 20 ms for it.
	b.API("PATCH", "/api/v1/config?wait=10s", `{"plans":{"etherscan-free":{"windows":{"second":{"limit":"10k"}}}}}`)
	ask := func(what string) string { return b.patiently(b.URL(0) + "/etherscan/api?action=" + what).Body }
	arrivals := int64(0)
	expect := func(what, answer string, more int64) {
		t.Helper()
		arrivals += more
		got := ask(what)
		if n := b.Provider.Stats(fakeprovider.Etherscan).Arrivals; !strings.Contains(got, answer) || n != arrivals {
			t.Errorf("%s: %s; %d requests have reached the provider, want %d", what, got, n, arrivals)
		}
	}
	expect("txlist", "No transactions found", 1)
	expect("txlist", "No transactions found", 0) // an ordinary answer, which is stored
	b.Fault(fakeprovider.Fault{Provider: "etherscan", ErrorRate: 1, Count: 1, Status: 200, Body: `{"status":"0","message":"NOTOK","result":"Max calls per sec rate limit reached (3/sec)"}`})
	expect("balance", `"status":"1"`, 2) // refused, and sent again when the second is over
	expect("balance", `"status":"1"`, 0)
}
