//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

const (
	common = `
rate_limit: {global: {rate: 10000}, per_ip: {rate: 10000}, per_provider: {paid: {rate: 1000}}}
providers:
  held: {upstream: UPSTREAM}
  paid:
    upstream: UPSTREAM
    cache_mode: "off"`
	withoutPlan = common + `
    auth: {type: header, header: X-Key, value_env: KEY, template: "v1${key}"}`
	withPlan = common + `
    auth: {type: header, header: X-Key}
    plan: monthly
    order: [paused, main]
    accounts:
      paused: {keys: [{value_env: PAUSED}]}
      main: {keys: [{name: leaked, value_env: LEAKED}, {name: second, value_env: KEY}]}
plans:
  monthly: {windows: {month: {limit: 1000000, per: month}}}`
	withCallers = withPlan + `
proxy: {unknown_callers: allow}
callers:
  job: {tokens: [{value_env: JOB}], budgets: {paid: {month: {limit: 5000, per: month}}}}
  barred: {tokens: [{value_env: BARRED}]}`

	usedBefore = 100_000
	usedByJob  = 1234
	// lostPerStop is what a leader of 8555a26 may count as used when it stops.
	lostPerStop = 4000
)

func documentFor(old *build) string {
	if old.first() {
		return withoutPlan
	}
	if old.hasCallers() {
		return withCallers
	}
	return withPlan
}

// The upgrades run alone, because a node that is starved of CPU time is ready before it has its
// shares. For the same reason only a few clusters run at once.
func TestUpgrade(t *testing.T) {
	running := make(chan struct{}, 4)
	try := func(path string, old *build, controllers int, steps func(*upgrade)) {
		t.Run(fmt.Sprintf("%s/%s/%d controllers", path, old.name, controllers), func(t *testing.T) {
			t.Parallel()
			running <- struct{}{}
			t.Cleanup(func() { <-running })
			u := &upgrade{cluster: startCluster(t, old, controllers, 3, documentFor(old)), old: old, rates: map[int]int{1: 1000}}
			u.fill()
			steps(u)
		})
	}
	for _, old := range slices.Backward(releases) {
		for _, controllers := range []int{3, 1} {
			if old.canMix() {
				try("rolling", old, controllers, (*upgrade).rollAndRollBack)
			}
			if controllers == 1 || !old.first() {
				try("stopped", old, controllers, (*upgrade).stopAndStart)
			}
		}
	}
}

// upgrade is a cluster and what it has acknowledged.
type upgrade struct {
	*cluster
	old      *build
	rates    map[int]int // the provider's limit by revision
	requests atomic.Int64
}

func (u *upgrade) stopAndStart() {
	stop := u.load()
	u.check("before the upgrade")
	stop()

	u.stopAndReplace(current)
	u.awaitService()
	u.awaitRefill()
	stop = u.load()
	defer stop()
	u.check("upgraded")
	u.setLimit(700)
	u.api("PATCH", "/config?dry_run=true", newestSetting)
}

func (u *upgrade) rollAndRollBack() {
	stop := u.load()
	defer stop()
	u.check("before the upgrade")

	u.replace(current, u.controllers...)
	u.check("new controllers")
	u.setLimit(900) // unchanged: a retry at a new leader confirms the nodes too
	u.setLimit(800)
	u.restart(u.nodes[2], u.old, func() { rig.Must(u.t, os.RemoveAll(u.nodes[2].Dir)) })
	u.replace(current, u.nodes[0])
	u.setLimit(1200)
	u.check("mixed nodes")
	u.replace(current, u.nodes[1:]...)
	u.check("upgraded")
	u.api("PATCH", "/config?dry_run=true", newestSetting)
	if len(u.controllers) == 1 {
		u.secureLink()
	}

	u.replace(u.old, u.nodes...)
	u.check("old nodes") // A node is ready a few reports before it has the standby share for the next step.
	u.replace(u.old, u.controllers...)
	u.check("rolled back")
	u.setLimit(700)
}

// secureLink follows UPGRADING.md. The variable stays during a rollback.
func (u *upgrade) secureLink() {
	env := slices.Concat(environment, []string{"APIPROXY_SECURE_LINK=true"})
	u.servers.NodeEnv = env
	u.replace(current, u.nodes...)
	u.check("nodes with a secure link")
	u.servers.ControllerEnv = env
	u.replace(current, u.controllers...)
	u.check("secure link")
	if text := u.Get(u.controllers[0].URL() + "/status").Body; strings.Contains(text, "node_unencrypted") {
		u.t.Errorf("a node connects unencrypted: %s", text)
	}
}

// fill stores one of everything that an operator can store.
func (u *upgrade) fill() {
	u.awaitNodes()
	u.setLimit(900)
	u.api("POST", "/breakers/held/trip", `{"reason":"held by the test"}`)
	if !u.old.first() {
		u.api("POST", "/accounts/paid/paused/pause?wait=30s", `{"reason":"test"}`)
		u.api("POST", "/accounts/paid/main/keys/leaked/disable?wait=30s", `{"reason":"test"}`)
		u.api("PUT", "/accounts/paid/main/windows/month/used?wait=30s", fmt.Sprintf(`{"used":%d}`, usedBefore))
	}
	if u.old.hasCallers() {
		u.api("POST", "/callers/barred/disable?wait=30s", `{"reason":"test"}`)
		u.api("PUT", "/budgets/job/paid/windows/month/used?wait=30s", fmt.Sprintf(`{"used":%d}`, usedByJob))
	}
	u.awaitService()
}

func (u *upgrade) awaitService() {
	for _, n := range u.nodes {
		u.awaitStatus(n.URL()+"/paid/paid", http.StatusOK)
	}
}

// awaitRefill waits because a limit may start empty, and a refusal is right until it has refilled.
func (u *upgrade) awaitRefill() {
	u.Eventually("the provider's limit has refilled", func() bool {
		response := u.Get(u.controllers[0].URL() + "/status")
		if response.Status != http.StatusOK {
			return false
		}
		limit := decode[status.Document](u.t, response.Body).Providers["paid"].Limit
		return limit != nil && limit.Available >= limit.Burst/2
	})
}

// load sends 20 requests a second to each node in rotation. Each must be served, which stop checks.
func (u *upgrade) load() (stop func()) {
	const interval = 50 * time.Millisecond
	var all []*rig.Traffic
	for _, n := range u.nodes {
		all = append(all, rig.Load{Schedule: rig.Every(interval, 1), MaxOpen: 1, MaxDelay: interval, Send: func(rig.Request) rig.Response {
			n.inRotation.RLock()
			defer n.inRotation.RUnlock()
			defer u.requests.Add(1)
			response, err := u.Try("GET", n.URL()+"/paid/paid", "")
			return rig.Response{Status: response.Status, Body: response.Body, Err: err}
		}}.Start(u.t.Context()))
	}
	return func() {
		for i, traffic := range all {
			results := traffic.Stop()
			u.t.Logf("%s: %v", u.nodes[i].Name, results)
			if failed := results.Without(http.StatusOK); len(failed) > 0 {
				u.t.Errorf("%d requests to %s failed:\n%s", len(failed), u.nodes[i].Name, failed.First())
			}
		}
	}
}

func (u *upgrade) awaitNodes() {
	u.Eventually("all nodes are live", func() bool {
		live := 0
		for _, n := range decode[struct{ Nodes []status.Node }](u.t, u.api("GET", "/nodes", "")).Nodes {
			if n.State == status.Live && n.Revision > 0 {
				live++
			}
		}
		return live == len(u.nodes)
	})
}

func (u *upgrade) setLimit(rate int) {
	u.t.Helper()
	text := u.api("PUT", "/limits/per_provider/paid?wait=30s", fmt.Sprintf(`{"rate":%d}`, rate))
	outcome := decode[struct{ Revision, Applied int }](u.t, text)
	if outcome.Applied != len(u.nodes) {
		u.t.Fatalf("not every node applied the limit: %s", text)
	}
	u.rates[outcome.Revision] = rate
}

// newestSetting is a change that needs the highest schema level.
const newestSetting = `{"providers":{"paid":{"finish_abandoned_gets":true}}}`

// check lets the load run for a while and compares the cluster with what was acknowledged.
func (u *upgrade) check(stage string) {
	u.t.Log(stage)
	u.awaitNodes()
	enough := u.requests.Load() + 60
	u.Eventually("more requests", func() bool { return u.requests.Load() >= enough })
	if got := decode[struct{ Revision int }](u.t, u.api("GET", "/config", "")).Revision; got != len(u.rates) {
		u.t.Errorf("revision %d is in force, want %d", got, len(u.rates))
	}
	for revision, rate := range u.rates {
		if text := u.api("GET", fmt.Sprint("/config/revisions/", revision), ""); !strings.Contains(text, fmt.Sprintf(`"paid":{"rate":%d,`, rate)) {
			u.t.Errorf("revision %d lacks the rate %d: %s", revision, rate, text)
		}
	}
	for _, n := range u.nodes {
		u.awaitStatus(n.URL()+"/held/", http.StatusServiceUnavailable)
	}
	if !u.old.first() {
		u.checkAccounts()
	}
	if u.old.hasCallers() {
		u.checkCallers()
	}
}

func (u *upgrade) checkCallers() {
	for _, n := range u.nodes {
		url := n.URL() + "/paid/?proxy_token=" + barredToken
		u.awaitStatus(url, http.StatusUnauthorized)
		if r := u.Get(url); !strings.Contains(r.Body, "an operator") {
			u.t.Errorf("the caller is not refused as disabled: %d %s", r.Status, r.Body)
		}
	}
	budgets := decode[struct{ Budgets []status.Budget }](u.t, u.api("GET", "/budgets", "")).Budgets
	if len(budgets) != 1 || budgets[0].Windows[0].Used != usedByJob {
		u.t.Errorf("want one budget with %d used: %+v", usedByJob, budgets)
	}
}

func (u *upgrade) checkAccounts() {
	want := float64(usedBefore + u.sent.Load())
	// One look: under load, waiting would let a total that was lost grow back.
	accounts := decode[struct{ Accounts []status.Account }](u.t, u.api("GET", "/accounts", "")).Accounts
	paused, main := accounts[0], accounts[1]
	if paused.State != "paused" || main.Keys[0].State != "disabled" {
		u.t.Errorf("commands are lost: %+v", accounts)
	}
	month := main.Windows[0]
	u.t.Logf("used %.0f, reserved %.0f; the upstream counts %.0f", month.Used, month.Reserved, want)
	const unreported = 60 // one second of the load
	if month.Used < want-unreported || month.Used > want+float64(lostPerStop*(len(u.controllers)+1)) {
		u.t.Errorf("used %.0f, but the upstream counts %.0f", month.Used, want)
	}
}

// The seed is published before any node is known, with the presets of this source.
func TestOldNodeJoinsNewCluster(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c := startCluster(t, current, 1, 1, "providers: {zerion: {preset: zerion, upstream: UPSTREAM, auth: {username_env: KEY}}}")
	c.restart(c.nodes[0], old, func() { rig.Must(t, os.RemoveAll(c.nodes[0].Dir)) })
	c.awaitStatus(c.nodes[0].URL()+"/zerion/x", http.StatusOK)
}
