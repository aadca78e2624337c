//go:build compat

package compat

import (
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// In smallMonth, 0.2 % of the month is less than a unit, so at most the stock is reserved ahead.
const (
	smallMonthLimit = 160
	smallMonth      = `
plans:
  small: {windows: {month: {limit: 160, per: month}}}
providers:
  paid: {upstream: UPSTREAM, cache_mode: "off", plan: small, auth: {type: header, header: X-Key, value_env: KEY}}`
)

// month is the first window of the first account.
func (c *cluster) month() status.Window {
	return decode[struct{ Accounts []status.Account }](c.t, c.api("GET", "/accounts", "")).Accounts[0].Windows[0]
}

// eachDirection runs a test for the upgrade from, and the rollback to, each release with callers.
func eachDirection(t *testing.T, test func(t *testing.T, from, to *build)) {
	eachRelease(t, func(t *testing.T, old *build) {
		if !old.hasCallers() {
			t.Skip("it has no callers, slots or standby shares")
		}
		for name, pair := range map[string][2]*build{"upgrade": {old, current}, "rollback": {current, old}} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, pair[0], pair[1])
			})
		}
	})
}

// spend waits until url is served, and expects so many requests in all to be served.
func (c *cluster) spend(url string, requests int) {
	c.t.Helper()
	c.awaitStatus(url, http.StatusOK)
	for i := 1; i < requests; i++ {
		if r := c.Get(url); r.Status != http.StatusOK {
			c.t.Fatalf("request %d of %d: %d %s", i+1, requests, r.Status, r.Body)
		}
	}
}

func (c *cluster) expectRefusal(url string) {
	c.t.Helper()
	if r := c.Get(url); r.Status != http.StatusTooManyRequests && r.Status != http.StatusServiceUnavailable {
		c.t.Errorf("%s is not refused: %d %s", url, r.Status, r.Body)
	}
}

// A standalone node continues exactly where the other build stopped. A file that it could not
// read would refill a window, or count all of it as spent.
func TestStandaloneSlotsAndBudgets(t *testing.T) {
	const document = `
plans:
  sliding: {windows: {minute: {limit: 5, per: 1m, shape: rolling}}}
providers:
  sliding: {upstream: UPSTREAM, cache_mode: "off", plan: sliding}
  budgeted: {upstream: UPSTREAM, cache_mode: "off"}
proxy: {unknown_callers: allow}
callers:
  job: {tokens: [{value_env: JOB}], budgets: {budgeted: {month: {limit: 5, per: month}}}}`
	eachDirection(t, func(t *testing.T, from, to *build) {
		c := startCluster(t, from, 0, 1, document)
		n := c.nodes[0]
		urls := []string{n.URL() + "/sliding/", n.URL() + "/budgeted/?proxy_token=" + jobToken}
		for _, url := range urls {
			c.spend(url, 3)
		}
		c.replace(to, n)
		for _, url := range urls {
			if r := c.Get(url); r.Status != http.StatusOK {
				t.Fatalf("what was left of %s is lost: %d %s", url, r.Status, r.Body)
			}
			c.spend(url, 1)
			c.expectRefusal(url)
		}
		c.checkFileVersions(from, to, n, "periods.json", "slots.json")
	})
}

// A node is replaced while it lives on its standby share. It serves the rest of the share and no
// more, and the next controller counts exactly what the upstream did.
func TestStandbyShares(t *testing.T) {
	eachDirection(t, func(t *testing.T, from, to *build) {
		if from == current && !to.canMix() {
			t.Skip("a cluster rolls back only to the previous release")
		}
		c := startCluster(t, from, 1, 1, smallMonth)
		controller, n := c.controllers[0], c.nodes[0]
		url := n.URL() + "/paid/paid"
		var share int
		c.Eventually("the share is stored", func() bool {
			share = int(c.month().Standby)
			return share == smallMonthLimit/8 || (from != current && share == smallMonthLimit/4) // It was a quarter up to 0.14.0.
		})
		responses := func() float64 {
			return e2e.Series(t, c.Get(controller.URL()+"/metrics").Body)["api_proxy_control_answers_total"]
		}
		enough := responses() + 5
		c.Eventually("the leader has told the node", func() bool { return responses() >= enough })

		stock := int(c.month().Reserved) // The releases keep none in so small a window.
		controller.Kill()
		c.spend(url, stock+share/2)
		c.replace(to, n)
		c.spend(url, share/2)
		c.expectRefusal(url)

		c.replace(to, controller)
		c.spend(url, 1)
		c.Eventually("the controller has counted all", func() bool {
			w := c.month() // An older node cannot say that the stock was spent.
			return w.Used+w.Unaccounted == float64(stock+share+1) && w.Unaccounted <= float64(stock)
		})
		if sent := c.sent.Load(); int(sent) != stock+share+1 {
			t.Errorf("the upstream counts %d, want %d", sent, stock+share+1)
		}
		if from.canMix() {
			c.checkFileVersions(from, to, n, "standby.json", "resume.json")
			c.checkFileVersions(from, to, controller, "seed.json")
		}
	})
}

// checkFileVersions restarts a server with both builds, which must give each file the same
// version: a release refuses a file of a higher one. The named files must be among them.
func (c *cluster) checkFileVersions(from, to *build, s *server, names ...string) {
	c.t.Helper()
	var first, second map[string]string
	c.restart(s, from, func() { first = fileVersions(c.t, s.Dir) })
	c.restart(s, to, func() { second = fileVersions(c.t, s.Dir) })
	for _, name := range names {
		if first[name] == "" || second[name] == "" {
			c.t.Errorf("%s has no version: %v and %v", name, first, second)
		}
	}
	maps.DeleteFunc(first, func(name, version string) bool { return second[name] == "" || second[name] == version })
	if len(first) > 0 {
		c.t.Errorf("%s writes the versions %v, and %s %v", to.name, first, from.name, second)
	}
}

var formatVersion = regexp.MustCompile(`^\[?\{"format":\{"version":(\d+)\}`)

func fileVersions(t *testing.T, dir string) map[string]string {
	names, err := fs.Glob(os.DirFS(dir), "*.json")
	rig.Must(t, err)
	versions := map[string]string{}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name))
		rig.Must(t, err)
		if m := formatVersion.FindSubmatch(text); m != nil {
			versions[name] = string(m[1])
		}
	}
	return versions
}

// Each build reads the stated limit, the total and the unaccounted units that the other stored.
func TestCapsAndUnaccountedUnits(t *testing.T) {
	const document = `
plans:
  small: {windows: {month: {limit: 200, per: month}}, counters: [{window: month, limit: Month-Limit, remaining: Month-Left}]}
providers:
  paid: {upstream: UPSTREAM, cache_mode: "off", plan: small}`
	eachRelease(t, func(t *testing.T, old *build) {
		if old.schema < schemaCaps {
			t.Skip("it stores neither")
		}
		c := startCluster(t, old, 1, 1, document)
		c.spend(c.nodes[0].URL()+"/paid/capped", 5)
		c.Eventually("the controller knows the limit and the total", func() bool {
			w := c.month()
			return w.Limit == 160 && w.Used == 5 && w.Standby > 0
		})
		c.restart(c.controllers[0], old, c.nodes[0].Kill)
		// The node's stock is unaccounted at once, and its standby share when the node is found to be gone.
		isMissed := func() bool {
			w := c.month()
			return w.Unaccounted > 0 && w.Standby == 0
		}
		c.Eventually("its share is unaccounted", isMissed)
		want := c.month()
		for _, next := range []*build{current, old} {
			c.replace(next, c.controllers...)
			c.Eventually("the node is still missed", isMissed)
			if got := c.month(); got.Limit != want.Limit || got.Used != want.Used || got.Unaccounted != want.Unaccounted {
				t.Errorf("%s has %+v, want %+v", next.name, got, want)
			}
		}
	})
}
