package cluster

import (
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// enforce lets the fake providers count by the plans of a document, and refuse what goes
// beyond them. Some windows, named as in coingecko-demo/minute, are others than the nodes know.
func (b *bench) enforce(yaml string, others map[string]config.PlanWindow) {
	b.T.Helper()
	doc := e2e.Document(b.T, yaml)
	doc.Plans = maps.Clone(doc.Plans)
	for name, other := range others {
		plan, window, _ := strings.Cut(name, "/")
		its := *doc.Plans[plan]
		its.Windows = maps.Clone(its.Windows)
		w := its.Windows[window]
		w.Limit, w.At = other.Limit*config.Unit, other.At
		its.Windows[window] = w
		doc.Plans[plan] = &its
	}
	rig.Must(b.T, b.Provider.Enforce(doc, secretByName, true))
}

// secretByName has a secret for each variable.
func secretByName(name string) (string, bool) { return "secret-of-" + name, true }

func ownSecrets(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.Lookup, o.DebugAdmittedAt = 0, secretByName, true }
}

// window is one of the account, as the API shows it.
func (b *bench) window(name string) status.Window {
	b.T.Helper()
	for _, w := range b.Account().Windows {
		if w.Name == name {
			return w
		}
	}
	b.T.Fatalf("no window %s", name)
	return status.Window{}
}

const gecko = `
rate_limit: {}
providers:
  coingecko: {prefix: /coingecko/, upstream: "http://127.0.0.1:1", plan: coingecko-demo, retry: {times: 0}, auth: {type: header, header: x-cg-pro-api-key, value_env: KEY}}
`

// What one node is told holds for all: CoinGecko's minute is over until the moment that the
// refusal names, and its month is not touched.
func TestCoinGeckoMinute(t *testing.T) { e2e.Virtual(t, testCoinGeckoMinute) }

func testCoinGeckoMinute(t *testing.T) {
	b := start(t, 3, gecko, ownSecrets)
	b.enforce(gecko, map[string]config.PlanWindow{"coingecko-demo/minute": {Limit: 20}})
	if a := b.Get(b.URL(0) + "/coingecko/status/404"); a.Status != 404 {
		t.Errorf("%d %s", a.Status, a.Body)
	}
	b.Eventually("a request that fails costs a part of the minute", func() bool {
		return b.window("minute").Used == 1 && b.window("month").Used == 0
	})
	served, refused := 0, 0
	for range 20 {
		for _, url := range b.URLs("/coingecko/test") {
			switch a := b.Get(url); a.Status {
			case 200:
				served++
			case 429:
				refused++
			default:
				t.Fatalf("%d %s", a.Status, a.Body)
			}
		}
	}
	arrived := b.Provider.Stats(fakeprovider.CoinGecko).Arrivals
	t.Logf("%d served, %d refused, %d arrived; %+v", served, refused, arrived, b.Account())
	if served != 19 || arrived > 20+3 {
		t.Errorf("%d served of 19; %d requests reached the provider", served, arrived)
	}
	b.Eventually("what was used of the month is shown", func() bool { return b.window("month").Used == 19 })
	if a := b.Account(); a.Keys[0].State != "ok" {
		t.Errorf("%+v", a)
	}
}

// The same status with another code is the month: no node sends anything more, and the key
// is not blamed.
func TestCoinGeckoMonth(t *testing.T) { e2e.Virtual(t, testCoinGeckoMonth) }

func testCoinGeckoMonth(t *testing.T) {
	b := start(t, 3, gecko, ownSecrets)
	b.enforce(gecko, map[string]config.PlanWindow{"coingecko-demo/month": {Limit: 6}})
	for range 2 {
		b.statuses("/coingecko/test", 200)
	}
	b.Get(b.URL(0) + "/coingecko/test")
	b.Eventually("the month is spent", func() bool { return b.Account().State == "spent" })
	b.wouldRefuse("/coingecko/test")
	b.statuses("/coingecko/test", 429)
	if arrived := b.Provider.Stats(fakeprovider.CoinGecko).Arrivals; arrived != 7 {
		t.Errorf("%d requests reached the provider, want 7", arrived)
	}
	if a := b.Account(); a.Keys[0].State != "ok" {
		t.Errorf("%+v", a)
	}
}

// Two keys of one account have one quota, two accounts have two.
func TestKeysShareTheirQuota(t *testing.T) {
	for accounts, want := range map[string]int64{
		`main: {keys: [{name: a, value_env: A}, {name: b, value_env: B}]}`:                  500,
		`main: {keys: [{name: a, value_env: A}]}, spare: {keys: [{name: a, value_env: B}]}`: 1000,
	} {
		e2e.RunVirtual(t, fmt.Sprint(want), func(t *testing.T) {
			yaml := `
rate_limit: {}
plans: {p: {windows: {month: {limit: 500, per: month}}}}
providers:
  alchemy: {prefix: /alchemy/, upstream: "http://127.0.0.1:1", plan: p, auth: {type: path, template: "/v2/{key}"}, accounts: {` + accounts + `}}`
			b := start(t, 3, yaml, ownSecrets)
			b.enforce(yaml, nil)
			var served atomic.Int64
			half := func() {
				e2e.Together(6, func(i int) {
					for range 250 {
						if a, err := b.Try("GET", b.URL(i%3)+"/alchemy/status/200", ""); err == nil && a.Status == 200 {
							served.Add(1)
						}
						if served.Load() == want/2 {
							return
						}
					}
				})
			}
			half()
			b.API("POST", "/api/v1/accounts/alchemy/main/keys/a/disable?wait=5s", "") // the other key goes on
			half()
			b.API("POST", "/api/v1/accounts/alchemy/main/keys/a/enable?wait=5s", "")
			half()
			var counted config.Units
			for _, a := range b.Provider.Usage(true) {
				counted += a.Windows[0].Used
			}
			if served.Load() != want || counted != config.Units(want)*config.Unit {
				t.Errorf("%d served, the provider counted %s, want %d", served.Load(), counted, want)
			}
		})
	}
}
