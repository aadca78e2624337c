package cluster

import (
	"encoding/csv"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// usageRow is one of the table of usage.
type usageRow struct {
	Key, Provider, Unit, Rule string
	Requests, Calls           int64
	Charged, Refused, Saved   float64
}

// usageTable is the table of today, which is the same as JSON and as CSV.
func (b *bench) usageTable(by string) map[string]usageRow {
	b.T.Helper()
	var table struct{ Rows []usageRow }
	for same := false; !same; { // nodes may have reported in between
		text := b.API("GET", "/api/v1/usage?by="+by, "").Body
		lines, err := csv.NewReader(strings.NewReader(b.API("GET", "/api/v1/usage?format=csv&by="+by, "").Body)).ReadAll()
		rig.Must(b.T, err)
		clustertest.Decode(b.T, text, &table)
		rows := [][]string{{"key", "requests", "charged", "refused", "saved", "unit", "currency", "money_spent", "money_saved", "money_forecast", "provider"}}
		if by == "cost" {
			rows[0] = append(rows[0], "rule", "calls")
		}
		for _, r := range table.Rows {
			rows = append(rows, []string{r.Key, fmt.Sprint(r.Requests), fmt.Sprint(r.Charged), fmt.Sprint(r.Refused), fmt.Sprint(r.Saved), r.Unit, "", "", "", "", r.Provider, r.Rule, fmt.Sprint(r.Calls)}[:len(rows[0])])
		}
		same = reflect.DeepEqual(lines, rows)
	}
	all := map[string]usageRow{}
	for _, r := range table.Rows {
		all[r.Key] = r
	}
	return all
}

// A plan without cost rules still says which paths were expensive, also after a change of leader.
func TestPageNamesExpensivePaths(t *testing.T) { e2e.Virtual(t, testPageNamesExpensivePaths) }

func testPageNamesExpensivePaths(t *testing.T) {
	b := start(t, 2, "rate_limit: {}\nproviders: {coingecko: {preset: coingecko-demo}}")
	named := func() bool {
		return strings.Contains(b.API("GET", "/status", "", "Accept", "text/html").Body, "/api/v3/simple/price")
	}
	for node := range 2 {
		b.Eventually("a request is served", func() bool {
			return b.Get(b.URL(node)+"/coingecko/api/v3/simple/price?ids=bitcoin&vs_currencies=usd").Status == 200
		})
	}
	b.Eventually("the page names the path", named)
	rig.Must(t, errors.Join(b.StopController(t.Context()), b.StartController()))
	b.Eventually("the next leader names it too", named)
}

// Three nodes use two accounts until both are used up, and some answers are failures that cost
// nothing. The table of usage says of each account what its provider has counted, and has the
// price of each request once: charged, refused or saved.
func TestUsageTable(t *testing.T) { e2e.Virtual(t, testUsageTable) }

func testUsageTable(t *testing.T) {
	const yaml = `
rate_limit: {}
circuit_breaker: {failure_threshold: 100000}
proxy: {cache_ttl: 1h}
plans:
  p:
    windows: {month: {limit: 1k, per: month}}
    costs: [{path: "/bytes/1*", cost: 1.5}, {path: "/bytes/2*", cost: 10}, {path: "/bytes/3*", cost: 25}]
    charge: {month: {except: [503]}}
providers:
  alchemy: {prefix: /alchemy/, upstream: "http://127.0.0.1:1", plan: p, retry: {times: 2, delay: 1ms}, auth: {type: path, template: "/v2/{key}"}, accounts: {main: {keys: [{value_env: A}]}, spare: {keys: [{value_env: B}]}}}
`
	prices := []float64{1.5, 10, 25}
	b := start(t, 3, yaml, ownSecrets)
	b.enforce(yaml, nil)
	b.Fault(fakeprovider.Fault{ErrorRate: 0.2, Status: 503})
	var sent, failed [3]atomic.Int64 // by rule
	e2e.Together(6, func(client int) {
		rng := rand.New(rand.NewPCG(1, uint64(client)))
		for range 100 {
			rule := rng.IntN(len(prices))
			a := b.Get(fmt.Sprintf("%s/alchemy/bytes/%d%02d", b.URL(rng.IntN(3)), rule+1, rng.IntN(100)))
			sent[rule].Add(1)
			if a.Status == 503 {
				failed[rule].Add(1)
			}
		}
	})
	var accounts, costs map[string]usageRow
	defer func() { t.Logf("%+v, %+v", accounts, costs) }()
	b.Eventually("the table says what the provider has counted", func() bool {
		accounts, costs = b.usageTable("account"), b.usageTable("cost")
		same, sum := true, 0.0
		for _, u := range b.Provider.Usage(true) {
			counted := float64(u.Windows[0].Used) / float64(config.Unit)
			same = same && accounts[u.Account].Charged == counted
			sum += counted
		}
		for rule, price := range prices {
			r, n := costs[fmt.Sprint("p/", rule)], sent[rule].Load()
			same = same && r.Requests == n && r.Charged+r.Refused+r.Saved == price*float64(n-failed[rule].Load())
		}
		return same && sum > 1900
	})
}
