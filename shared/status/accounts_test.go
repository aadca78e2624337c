package status

import (
	"reflect"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

func TestAccounts(t *testing.T) {
	text := `
plans:
  p: {unit: CU, windows: {month: {limit: 1000, per: month}, burst: {limit: 100, per: 10s, shape: rolling, burst: 20}}, costs: [{path: "*", cost: 5}]}
accounts:
  shared: {plan: p, keys: [{value_env: A}]}
providers:
  own: {upstream: "https://example.org", auth: {type: header, header: x}, plan: p, accounts: {main: {keys: [{name: b, value_env: B}, {name: a, value_env: C}]}, spare: {use: shared}}}
  free: {upstream: "https://example.com"}`
	doc, _, err := config.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	renewal, spent := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC), time.Date(2026, 1, 20, 0, 0, 0, 0, time.UTC)
	c := Cluster{
		Document: doc,
		Members:  []Member{{Node: Node{ID: "a", State: Live}, Stats: &wire.Stats{Providers: []wire.ProviderStats{{Name: "own", Credential: true}}}}},
		Window: func(w config.Window) (period.Status, bool) {
			s, ok := map[string]period.Status{
				"window/own/main/month": {End: renewal, Forecast: spent, Limit: 1_000_000, Used: 600_500, Foreign: 500, Unspent: 2000},
				"window/own/main/burst": {Limit: 100_000, Used: 75_000, Unspent: 5000},
				"window/shared/month":   {End: renewal, Limit: 1_000_000, Used: 995_001},
			}[w.Name]
			return s, ok
		},
	}
	want := []Account{
		{Name: "main", Plan: "p", Unit: "CU", State: AccountOK, Keys: []Key{{Name: "a", State: KeyOK}, {Name: "b", State: KeyOK}}, Windows: []Window{
			{Name: "month", Limit: 1000, Used: 600.5, Foreign: 0.5, Reserved: 2, BeganAt: renewal.AddDate(0, -1, 0), ResetsAt: &renewal, Forecast: &spent,
				PacingCommand: "apiproxy providers set own stretch_ttl.auto=true stretch_ttl.max_age=30m"},
			{Name: "burst", Limit: 100, Used: 75, Tightest: true},
		}},
		{Name: "spare", Shared: "shared", Plan: "p", Unit: "CU", State: AccountSpent, Keys: []Key{{Name: "1", State: KeyOK}}, Windows: []Window{
			{Name: "month", Limit: 1000, Used: 995.001, BeganAt: renewal.AddDate(0, -1, 0), ResetsAt: &renewal, Spent: true},
			{Name: "burst", Limit: 100, Tightest: true},
		}},
	}
	got := Summarize(c).Providers
	if !reflect.DeepEqual(got["own"].Accounts, want) {
		t.Errorf("got\n%+v, want\n%+v", got["own"].Accounts, want)
	}
	if a := got["free"].Accounts; a == nil || len(a) > 0 {
		t.Errorf("a provider without a plan has the accounts %v", a)
	}

	c.Members[0].Stats.Providers[0].ItemBackOffs = []string{"/b", "/a", "/b"}
	if paths := Summarize(c).Providers["own"].ItemBackOffs; !reflect.DeepEqual(paths, []string{"/a", "/b"}) {
		t.Errorf("routes that back off: %q", paths)
	}

	c.Members[0].Stats.Providers[0].UnusedKeys = []string{"main/b", "spare/1"}
	c.Window = nil // nothing is known yet
	accounts := Summarize(c).Providers["own"].Accounts
	if a := accounts[0]; a.State != AccountOK || a.Keys[0].State != KeyOK || a.Keys[1].State != KeyMissing || a.Windows[0].Used != 0 || a.Windows[1].Used != 0 {
		t.Errorf("%+v", a)
	}
	if a := accounts[1]; a.State != AccountNoKey || a.Keys[0].State != KeyMissing {
		t.Errorf("%+v", a)
	}
}

// An account with an upstream of its own has a breaker beside that of the provider.
func TestBreakerOfAnAccount(t *testing.T) {
	doc, _, err := config.Parse([]byte(`
plans: {p: {windows: {month: {limit: 1000, per: month}}}}
providers:
  web: {upstream: "https://example.org", auth: {type: header, header: x}, plan: p, accounts: {main: {keys: [{value_env: A}]}, spare: {upstream: "https://example.com", keys: [{value_env: B}]}}}`))
	if err != nil {
		t.Fatal(err)
	}
	web := Summarize(Cluster{Document: doc, Breakers: map[string]Breaker{"web/spare": {State: "open"}}}).Providers["web"]
	if web.State != "closed" || web.Accounts[0].Breaker != nil || web.Accounts[0].IsOpen() || !web.Accounts[1].IsOpen() {
		t.Errorf("%+v", web)
	}
}
