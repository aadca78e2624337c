package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/explain"
)

// usage is the key and the amounts in the last line of the table of today's usage.
func (b *bench) usage(by string) string {
	b.T.Helper()
	lines := strings.Split(strings.TrimSpace(string(b.API("GET", "/api/v1/usage?format=csv&by="+by, "").Body)), "\n")
	return strings.Join(strings.Split(lines[len(lines)-1], ",")[:5], ",")
}

// What the nodes use is seen at the controller, and an operator may say that it was more
// or less. All nodes go by that at once, and it survives the controller.
func TestUseOfAccounts(t *testing.T) { e2e.Virtual(t, testUseOfAccounts) }

func testUseOfAccounts(t *testing.T) {
	b := start(t, 3, clustertest.Monthly)
	for range 10 {
		b.statuses("/zerion/test", 200)
	}
	b.Eventually("what was used is shown", func() bool { return b.Account().Windows[0].Used == 300 })
	a := b.Account()
	month := a.Windows[0]
	if a.Name != "default" || a.Plan != "units" || a.Unit != "CU" || a.State != "ok" || len(a.Keys) != 1 || a.Keys[0].State != "ok" ||
		month.Name != "month" || month.Limit != 1e6 || month.Foreign != 0 || month.Reserved <= 0 || month.Reserved > 2000 ||
		month.ResetsAt == nil || month.ResetsAt.Before(time.Now()) || a.Windows[1].Name != "throughput" || a.Windows[1].ResetsAt != nil {
		t.Errorf("%+v", a)
	}
	if got := b.Metric(b.ControlURL(), `api_proxy_quota_used{account="default",provider="zerion",window="month"}`); got != 300 {
		t.Errorf("the metric says %v", got)
	}
	b.Eventually("the usage of the day is shown", func() bool { return b.usage("cost") == "units/0,30,300,0,0" })

	b.SetUsed(`{"used":"1M"}`)
	b.statuses("/zerion/test", 429)
	if a := b.Account(); a.State != "spent" || a.Windows[0].Used != 1e6 || a.Windows[0].Foreign != 1e6-300 {
		t.Errorf("%+v", a)
	}
	rig.Must(t, b.StopController(context.Background()))
	rig.Must(t, b.StartController())
	b.Converged(3)
	b.Eventually("the new controller knows it", func() bool { return b.Account().Windows[0].Used >= 1e6 })
	b.statuses("/zerion/test", 429)

	b.SetUsed(`{"used":500}`)
	b.statuses("/zerion/test", 200)
	b.Eventually("what was used since is shown", func() bool { return b.Account().Windows[0].Used == 530 })
	b.Eventually("the usage of the day goes on", func() bool { return b.usage("cost") == "units/0,39,330,60,0" })

	for path, status := range map[string]int{
		"/api/v1/accounts/zerion/default/windows/throughput/used": 409,
		"/api/v1/accounts/zerion/default/windows/x/used":          404,
		"/api/v1/accounts/zerion/x/windows/month/used":            404,
	} {
		answer, err := b.Try("PUT", b.ControlURL()+path, `{"used":1}`, "Authorization", "Bearer "+clustertest.Token)
		if err != nil || answer.Status != status {
			t.Errorf("%s: %d %s %v", path, answer.Status, answer.Body, err)
		}
	}
}

// What is closed of an account is seen. An operator's word for what is used opens a window
// that the provider has called used up.
func TestClosedAccounts(t *testing.T) { e2e.Virtual(t, testClosedAccounts) }

func testClosedAccounts(t *testing.T) {
	b := start(t, 3, strings.Replace(clustertest.Monthly, "unit: CU,", "unit: CU, signals: [{status: 429, means: spent, window: month}],", 1))
	states := func(account, key string) {
		t.Helper()
		b.Eventually(account+" and "+key, func() bool { a := b.Account(); return a.State == account && a.Keys[0].State == key })
	}
	const path = "/api/v1/accounts/zerion/default/"
	b.API("POST", path+"pause?wait=5s", `{"reason":"a test"}`)
	states("paused", "ok")
	b.statuses("/zerion/test", 429)
	b.API("POST", path+"resume?wait=5s", "")
	b.API("POST", path+"keys/1/disable?wait=5s", `{"reason":"a test"}`)
	states("no_key", "disabled")
	b.statuses("/zerion/test", 503)
	if k := b.Account().Keys[0]; k.Reason != "a test" || k.Since == nil {
		t.Errorf("%+v", k)
	}
	b.API("POST", path+"keys/1/enable?wait=5s", "")
	states("ok", "ok")

	b.Fault(fakeprovider.Fault{ErrorRate: 1, Status: 429})
	if got := b.Get(b.URL(0) + "/zerion/test"); got.Status != 429 {
		t.Errorf("%d %s", got.Status, got.Body)
	}
	b.Fault(fakeprovider.Fault{})
	states("spent", "ok")
	for _, url := range b.URLs("/zerion/test") {
		b.Eventually("every node knows it", func() bool { return b.Get(url).Status == 429 })
	}
	b.SetUsed(`{"used":0}`)
	b.statuses("/zerion/test", 200)
	states("ok", "ok")

	// Three requests found no key. Of those that arrived the provider refused one.
	arrived := b.Provider.Stats(fakeprovider.Zerion).Arrivals
	b.Eventually("the usage of the day has all requests", func() bool {
		var requests, charged, refused, saved int64
		line := b.usage("provider")
		_, err := fmt.Sscanf(line, "zerion,%d,%d,%d,%d", &requests, &charged, &refused, &saved)
		return err == nil && charged == 10*arrived && refused == 10*(requests-3-(arrived-1)) && saved == 0
	})
}

// statuses asks each node once.
func (b *bench) statuses(path string, want int) {
	b.T.Helper()
	for _, url := range b.URLs(path) {
		if got := b.Get(url); got.Status != want {
			b.T.Fatalf("%s: %d %s", url, got.Status, got.Body)
		}
	}
}

// wouldRefuse waits until each node would refuse a request. The controller shows what it has
// learned before the nodes have heard it; a real request might still reach the provider.
func (b *bench) wouldRefuse(path string) {
	b.T.Helper()
	for _, n := range b.Nodes {
		b.Eventually(n.ID()+" would refuse "+path, func() bool {
			var r explain.Request
			clustertest.Decode(b.T, b.API("POST", explain.Path, fmt.Sprintf(`{"target":%q,"node":%q}`, path, n.ID())).Body, &r)
			return r.Status == 429
		})
	}
}
