package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// ask sends a GET with header fields, which are given as names and values.
func ask(t *testing.T, c *e2e.Cluster, url string, header ...string) e2e.Answer {
	t.Helper()
	a, err := c.Client.Try(http.MethodGet, url, "", header...)
	rig.Must(t, err)
	return a
}

func TestDemandForNewDataGetsNoOlderCopy(t *testing.T) {
	const spent = "plans: {p: {windows: {minute: {limit: 1, per: 1m}}}}\n"
	for name, row := range map[string]struct {
		plans, provider string
		status          int
	}{
		"the provider fails":   {status: http.StatusServiceUnavailable},
		"the provider refuses": {status: http.StatusTooManyRequests},
		"the limit is spent":   {spent, "plan: p, ", http.StatusOK},
	} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			var requests atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Cache-Control", "max-age=20")
				n := requests.Add(1)
				if n > 1 {
					w.WriteHeader(row.status)
				}
				fmt.Fprint(w, "version ", n)
			}))
			c := launch(fmt.Sprintf("%sproxy: {cache_ttl: 1m}\nproviders: {api: {%supstream: %q, retry: {times: 0}}}", row.plans, row.provider, upstream.URL))
			url := c.URL(0) + "/api/balance"
			c.Client.Eventually("the first response", func() bool { return ask(t, c, url).Body == "version 1" })
			expect := func(when string, getsCopy map[string]bool) {
				for control, want := range getsCopy {
					a := ask(t, c, url, "Cache-Control", control)
					if (a.Body == "version 1") != want || (a.Status == http.StatusOK) != want {
						t.Errorf("%s, %q: %d %.100s; want the copy: %v", when, control, a.Status, a.Body, want)
					}
				}
			}
			time.Sleep(5 * time.Second) // virtual
			expect("fresh", map[string]bool{
				"": true, "max-age=15": true, "stale-if-error=0": true, "no-cache, stale-if-error=60": true,
				"no-cache": false, "max-age=0": false, "max-age=2": false, "min-fresh=19": false,
				"no-cache, no-store, must-revalidate": false, "max-age=0, stale-if-error=0": false,
			})
			time.Sleep(20 * time.Second) // virtual
			expect("stale", map[string]bool{
				"": true, "max-age=55": true, "max-age=0, stale-if-error=60": true, "max-age=1, max-stale=600": true, "no-cache, max-stale": false,
				"no-cache": false, "max-age=20": false, "stale-if-error=0": false, "stale-if-error=2": false,
			})
		})
	}
}

func TestCallersShareOnlyWhatIsCalledShareable(t *testing.T) {
	for name, row := range map[string]struct{ auth, header string }{
		"their own keys":        {"{type: none}", "X-Api-Key"},
		"their authorization":   {"{type: none, pass_authorization: true}", "Authorization"},
		"accounts under a key":  {"{type: bearer, value_env: ZERION_API_KEY}", "X-Account"},
		"accounts without keys": {"{type: none}", "X-Account"},
	} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Cache-Control", strings.ReplaceAll(r.URL.Path[1:], "+", ", "))
				fmt.Fprint(w, r.Header.Get(row.header))
			}))
			c := launch(fmt.Sprintf("proxy: {cache_ttl: 1m}\nproviders: {api: {upstream: %q, auth: %s}}", upstream.URL, row.auth))
			for control, shared := range map[string]bool{
				"max-age=60": false, "max-age=60+must-revalidate": false, "max-age=60+proxy-revalidate": false,
				"max-age=60+public": true, "s-maxage=60": true,
			} {
				for _, url := range c.URLs("/api/" + control) {
					for _, caller := range []string{"first", "second", "first"} {
						want := caller
						if shared {
							want = "first"
						}
						if a := ask(t, c, url, row.header, caller); a.Body != want {
							t.Errorf("%s: the %s caller gets %d %q, want %q", control, caller, a.Status, a.Body, want)
						}
					}
				}
			}
		})
	}
}
