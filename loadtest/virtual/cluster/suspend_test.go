package cluster

import (
	"context"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// served are the accounts that serve a request to each node.
func (b *bench) served() string {
	b.T.Helper()
	var all []string
	for _, url := range b.URLs("/alchemy/status/200") {
		a := b.Get(url)
		if account := a.Header.Get("X-Provider-Account"); account != "" {
			all = append(all, account)
		} else {
			all = append(all, a.Header.Get("Content-Type"))
		}
	}
	return strings.Join(all, " ")
}

// suspension is what an order on an account answers.
type suspension struct {
	State   string
	Pending []string
}

// An account that is paused, or a key that is disabled, is used by no node when the order is
// answered, nor after a controller and a node were started anew, until it is brought back.
func TestSuspendedAccounts(t *testing.T) { e2e.Virtual(t, testSuspendedAccounts) }

func testSuspendedAccounts(t *testing.T) {
	b := start(t, 3, clustertest.TwoAccounts, ownKeys)
	rig.Must(t, b.Provider.Enforce(e2e.Document(t, clustertest.TwoAccounts), ownKey, true))
	const main, spare = "main main main", "spare spare spare"
	order := func(what string) {
		t.Helper()
		var s suspension
		clustertest.Decode(t, b.API("POST", "/api/v1/accounts/alchemy/"+what+"?wait=10s", `{"reason":"a test"}`).Body, &s)
		if len(s.Pending) > 0 {
			t.Fatalf("%s: %+v", what, s)
		}
	}
	// A node may have to wait for units, but never uses the other account.
	expect := func(when, want string) {
		t.Helper()
		other := main
		if want == main {
			other = spare
		}
		b.Eventually(when+": "+want, func() bool {
			got := b.served()
			if strings.Contains(got, other[:4]) {
				t.Errorf("%s: served by %s, want %s", when, got, want)
			}
			return got == want
		})
	}
	expect("at first", main)
	order("main/pause")
	expect("paused", spare)
	rig.Must(t, b.StopController(context.Background()))
	rig.Must(t, b.StartController())
	b.Converged(3)
	expect("with another controller", spare)
	order("main/resume")
	expect("resumed", main)
	order("main/keys/a/disable")
	expect("without its key", spare)
	order("main/keys/a/enable")
	expect("with its key", main)
}

// An account with an upstream of its own has a breaker that all nodes share: when it opens
// the next account serves, and when the upstream is well the account is used again.
func TestBreakerOfAccount(t *testing.T) { e2e.Virtual(t, testBreakerOfAccount) }

func testBreakerOfAccount(t *testing.T) {
	own := fakeprovider.New(fakeprovider.Options{Host: e2e.NewHost(t, "own")})
	rig.Must(t, own.Start("127.0.0.1:0"))
	t.Cleanup(own.Close)
	yaml := strings.Replace(clustertest.TwoAccounts, "main: {", `main: {upstream: "http://`+own.Addr()+`/alchemy", `, 1)
	b := start(t, 3, yaml+"circuit_breaker: {failure_threshold: 3, success_threshold: 1, timeout: 200ms}\n", clustertest.SpareKey)
	const main, spare = "main main main", "spare spare spare"
	b.Eventually("the main account serves", func() bool { return b.served() == main })
	rig.Must(t, own.SetFault(fakeprovider.Fault{ErrorRate: 1, Status: 503}))
	for i := range 20 {
		if got := b.served(); got != spare {
			t.Errorf("round %d: %s", i, got)
		}
	}
	if n := own.Stats(fakeprovider.Alchemy).Arrivals; n > 40 {
		t.Errorf("%d requests were sent to an upstream that fails", n)
	}
	const open = `breaker_state{provider="alchemy/main",state="open"}`
	for base, series := range map[string]string{b.URL(0): "api_proxy_circuit_" + open, b.ControlURL(): "api_proxy_control_" + open} {
		b.Eventually(series, func() bool { b.served(); return b.Metric(base, series) == 1 })
	}
	own.ClearFaults()
	b.Eventually("the main account serves again", func() bool { return b.served() == main })
}
