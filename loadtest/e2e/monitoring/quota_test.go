//go:build prometheus

package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// Four accounts, one for each alert. Their months begin in two weeks, whatever day it is.
const quotas = `
rate_limit: {}
plans:
  small: {windows: {month: {limit: 50, per: month}}, signals: [{status: 401, means: bad_key}]}
  large: {windows: {month: {limit: 1000, per: month}}}
  counted:
    windows: {month: {limit: 1000, per: month}}
    counters: [{window: month, limit: RateLimit-Org-Month-Limit, remaining: RateLimit-Org-Month-Remaining, reset: RateLimit-Org-Month-Reset, format: seconds}]
providers:
  alchemy:
    {prefix: /alchemy/, cache_mode: "off", upstream: "http://127.0.0.1:1", auth: {type: path, template: "/v2/{key}"}, plan: large, order: [first, second], accounts: {
      first: {plan: small, renews: {day: DAY}, keys: [{value_env: FIRST}]},
      second: {renews: {day: DAY}, keys: [{value_env: SECOND}]}}}
  coingecko: {prefix: /coingecko/, upstream: "http://127.0.0.1:1", auth: {type: header, header: x-cg-pro-api-key}, plan: small, accounts: {main: {keys: [{name: a, value_env: GECKO}]}}}
  zerion: {prefix: /zerion/, upstream: "http://127.0.0.1:1", auth: {type: basic}, plan: counted, accounts: {main: {renews: {day: DAY}, keys: [{value_env: ZERION}]}}}
`

// The alerts of accounts fire when what they tell of happens, and end with its cause. Only
// their "for" is shortened.
func TestQuotaAlerts(t *testing.T) {
	prometheus := tool(t, "prometheus")
	doc, _, err := config.Parse([]byte(strings.ReplaceAll(quotas, "DAY", fmt.Sprint((time.Now().UTC().Day()+13)%28+1))))
	if err != nil {
		t.Fatal(err)
	}
	secrets := func(name string) (string, bool) { return "secret-of-" + name, true }
	c := start(t, doc, func(_ int, o *node.Options) { o.DrainDelay, o.Lookup = 0, secrets })
	if err := c.Provider.Enforce(fakeprovider.Redirect(doc, c.Provider.Addr()), secrets, true); err != nil {
		t.Fatal(err)
	}

	for i := range 350 { // 50 spend the first account, and 300 are a good part of the second
		get(t, c.URL(i%2)+"/alchemy/status/200")
	}
	if err := c.Provider.SetFault(fakeprovider.Fault{Provider: "coingecko", ErrorRate: 1, Status: http.StatusUnauthorized}); err != nil {
		t.Fatal(err)
	}
	for i := range 4 { // one request alone takes out no key
		get(t, fmt.Sprint(c.URL(0), "/coingecko/test?", i))
	}
	for range 200 {
		another(t, c)
	}
	get(t, c.URL(0)+"/zerion/test?1")

	base := startPrometheus(t, prometheus, impatient(t), []string{c.URL(0), c.URL(1)}, []string{c.ControlURL()})
	begin := time.Now()
	want := map[string]string{"QuotaSpent": "alchemy/first", "QuotaForecast": "alchemy/second", "KeyOut": "coingecko/main", "ForeignUse": "zerion/main"}
	await(t, base, "not all alerts fire", func(firing map[string]string) bool {
		for name, account := range want {
			if firing[name] != account {
				return false
			}
		}
		return true
	})
	fired := time.Since(begin)

	c.Provider.ClearFaults()
	send(t, "POST", c.ControlURL()+"/api/v1/accounts/coingecko/main/keys/a/enable", "{}")
	send(t, "PATCH", c.ControlURL()+"/api/v1/config", `{"plans":{"small":{"windows":{"month":{"limit":"100M"}}},"large":{"windows":{"month":{"limit":"100M"}}}}}`)
	send(t, "PUT", c.ControlURL()+"/api/v1/accounts/zerion/main/windows/month/used", `{"used":1}`)
	await(t, base, "alerts go on without a cause", func(firing map[string]string) bool {
		for name := range want {
			if firing[name] != "" {
				return false
			}
		}
		return true
	})
	t.Logf("fired after %v, ended after %v", fired, time.Since(begin))
}

// another is a request of another program with the same account.
func another(t *testing.T, c *cluster.Cluster) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.ProviderURL()+"/zerion/test", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("secret-of-ZERION", "")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("the other program is answered with %d", resp.StatusCode)
	}
}

// impatient are our rules without "for". Prometheus looks at a group every 30 s, at moments
// that follow from the name of its file: one of several files comes soon.
func impatient(t *testing.T) string {
	dir := t.TempDir()
	rules := regexp.MustCompile(`(?m)^( +for:) .*$`).ReplaceAll(read(t, "alerts.yml"), []byte("$1 0s"))
	for i := range 6 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".yml")), rules, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "*.yml")
}

// await asks Prometheus for the accounts of alerts that fire, by alert, until they are as
// wanted.
func await(t *testing.T, base, otherwise string, fulfilled func(firing map[string]string) bool) {
	t.Helper()
	var firing map[string]string
	if !rig.Poll(t.Context(), rig.Patience, 200*time.Millisecond, func() bool {
		var answer struct {
			Data struct {
				Alerts []struct {
					State  string
					Labels map[string]string
				}
			}
		}
		if err := json.Unmarshal([]byte(get(t, base+"/api/v1/alerts")), &answer); err != nil {
			t.Fatal(err)
		}
		firing = map[string]string{}
		for _, a := range answer.Data.Alerts {
			if a.State == "firing" {
				firing[a.Labels["alertname"]] = a.Labels["provider"] + "/" + a.Labels["account"]
			}
		}
		return fulfilled(firing)
	}) {
		t.Fatalf("%s; these do: %v", otherwise, firing)
	}
}
