package clustertest

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// Monthly is a provider whose requests cost 10 units of a month.
const Monthly = `
rate_limit: {}
plans:
  units: {unit: CU, windows: {month: {limit: 1M, per: month}, throughput: {limit: 5000, per: 10s, shape: bucket}}, costs: [{path: "*", cost: 10}]}
providers:
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", plan: units, auth: {type: basic, username_env: ZERION_API_KEY}}
`

// Account is the only account, as the API shows it.
func (c *Admin) Account() status.Account {
	c.T.Helper()
	var all struct{ Accounts []status.Account }
	Decode(c.T, c.API("GET", "/api/v1/accounts", "").Body, &all)
	if len(all.Accounts) != 1 {
		c.T.Fatalf("%+v", all)
	}
	return all.Accounts[0]
}

const usedPath = "/api/v1/accounts/zerion/default/windows/month/used"

// SetUsed says what is used, and waits until all nodes know it.
func (c *Admin) SetUsed(body string) {
	c.T.Helper()
	var answer struct{ Pending []string }
	Decode(c.T, c.API("PUT", usedPath+"?wait=10s", body).Body, &answer)
	if len(answer.Pending) > 0 {
		c.T.Fatalf("%v do not know it", answer.Pending)
	}
}

// Month is the first window of the account at alchemy.
func (b *Bench) Month() status.Window {
	return b.Status(b.ControlURL()).Providers["alchemy"].Accounts[0].Windows[0]
}

// AwaitPromises waits until the nodes have heard of standby shares of so many units in all.
func (b *Bench) AwaitPromises(units float64) {
	b.T.Helper()
	b.Eventually("the shares are stored", func() bool { return b.Month().Standby == units })
	b.AwaitResponses()
}

// AwaitResponses waits until the nodes have heard what the leader knows now.
func (b *Bench) AwaitResponses() {
	b.T.Helper()
	for range 2 {
		answers := b.Metric(b.ControlURL(), "api_proxy_control_answers_total")
		b.Eventually("the nodes have had responses", func() bool {
			return b.Metric(b.ControlURL(), "api_proxy_control_answers_total") >= answers+float64(2*len(b.Nodes))
		})
	}
}

// WantRequestsInUsage waits until the usage table has charged so many units.
func (b *Bench) WantRequestsInUsage(want int) {
	b.T.Helper()
	b.Eventually("the usage has all requests", func() bool {
		var usage struct {
			Rows []struct{ Charged float64 }
		}
		Decode(b.T, b.API("GET", "/api/v1/usage", "").Body, &usage)
		charged := 0.0
		for _, row := range usage.Rows {
			charged += row.Charged
		}
		return charged == float64(want)
	})
}

// Plan is a provider whose account has one window, and where /bytes/N costs N units.
func Plan(provider, window string, costs []int) string {
	var rules strings.Builder
	for _, cost := range costs {
		fmt.Fprintf(&rules, `{path: "/bytes/%d", cost: %d}, `, cost, cost)
	}
	return fmt.Sprintf(`
rate_limit: {}
plans: {%[1]s-plan: {windows: {units: %[2]s}, costs: [%[3]s]}}
providers:
  %[1]s: {prefix: /%[1]s/, upstream: 'http://127.0.0.1:1', plan: %[1]s-plan, auth: {type: path, template: '/v2/{key}', value_env: ALCHEMY_API_KEY}}
`, provider, window, rules.String())
}

// Judge lets the provider count by the plans of a document, without refusing.
func Judge(t testing.TB, s *fakeprovider.Server, yaml string) {
	t.Helper()
	doc := e2e.Document(t, yaml)
	rig.Must(t, s.Enforce(doc, func(string) (string, bool) { return fakeprovider.DemoAlchemyKey, true }, false))
}

// TwoAccounts are used in the order of their names.
const TwoAccounts = `
rate_limit: {}
plans:
  talk:
    windows: {month: {limit: 1M, per: month}, second: {limit: 1M, per: 1s}}
    signals: [{status: 429, means: slow_down, else: 50ms}, {status: 402, means: spent}]
providers:
  alchemy:
    prefix: /alchemy/
    upstream: http://127.0.0.1:1
    auth: {type: path, template: "/v2/{key}"}
    plan: talk
    show_account: true
    accounts:
      main: {keys: [{name: a, value_env: ALCHEMY_API_KEY}]}
      spare: {keys: [{name: b, value_env: SPARE}]}
`

// SpareKey gives the spare account the key that the fake provider takes, too.
func SpareKey(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) {
		o.DrainDelay, o.Lookup = 0, func(string) (string, bool) { return fakeprovider.DemoAlchemyKey, true }
	}
}
