package cluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// brokenAPI fails the requests whose target or body contains a word.
type brokenAPI struct {
	word     string
	status   int
	attempts atomic.Int64
	repaired atomic.Bool
}

func (a *brokenAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.attempts.Add(1)
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Cache-Control", "no-store")
	if !a.repaired.Load() && strings.Contains(r.RequestURI+string(body), a.word) {
		w.WriteHeader(a.status)
	}
	io.WriteString(w, "{}")
}

// document has the API as the provider "api".
func (a *brokenAPI) document(t *testing.T, preset string) string {
	const format = "providers: {api: {preset: %s, upstream: %q, auth: {type: header, header: X-Key, value_env: ZERION_API_KEY}}}\n"
	return fmt.Sprintf(format, preset, e2e.NewServer(t, a).URL)
}

// sendNumbered sends the n-th request to the next node, and pauses. A request is a target, and for a
// POST a body after a space. n replaces "#".
func sendNumbered(c *e2e.Cluster, request string, n int, pause time.Duration) int {
	target, body, isPost := strings.Cut(strings.ReplaceAll(request, "#", fmt.Sprint(n)), " ")
	method := http.MethodGet
	if isPost {
		method = http.MethodPost
	}
	response := c.Client.Send(method, c.URL(n%len(c.Nodes))+"/api"+target, body)
	time.Sleep(pause) // virtual
	return response.Status
}

func apiStatus(c *e2e.Cluster) status.Document {
	if c.Controller != nil {
		return c.Controller.Status()
	}
	return c.Nodes[0].Status()
}

func apiHealth(t *testing.T, c *e2e.Cluster) float64 {
	return e2e.Series(t, c.Client.Get(c.URL(0)+"/metrics").Body)[`api_proxy_provider_health{provider="api"}`]
}

func TestFailingRouteCostsAboutTheDirectBill(t *testing.T) {
	for preset, request := range map[string]string{
		"zerion-developer": "/v1/wallets/0x#/positions/",
		"alchemy-free":     `/ {"jsonrpc":"2.0","id":1,"method":"eth_getLogs","params":[{"fromBlock":"0x#","toBlock":"0x#"}]}`,
	} {
		standaloneAndOnThree(t, preset, func(t *testing.T, launch func(string) *e2e.Cluster) {
			api := &brokenAPI{status: 500}
			if preset == "alchemy-free" {
				api.status = 503
			}
			c := launch(api.document(t, preset))
			for n := range 30 {
				sendNumbered(c, request, n, 1200*time.Millisecond)
			}
			// Each node retries two requests, at most twice.
			if got, most := api.attempts.Load(), int64(30+4*len(c.Nodes)); got > most {
				t.Errorf("%d attempts, want at most %d", got, most)
			}
		})
	}
}

func TestBrokenWalletStopsNoOther(t *testing.T) {
	standaloneAndOnThree(t, "five pages", func(t *testing.T, launch func(string) *e2e.Cluster) {
		c := launch((&brokenAPI{word: "0xbad", status: 500}).document(t, "zerion-developer"))
		for load := range 5 {
			for n, page := range []string{"portfolio", "positions/", "transactions/", "nft-positions/", "charts/day"} {
				sendNumbered(c, "/v1/wallets/0xbad/"+page, load+n, 400*time.Millisecond)
			}
			for n := range 4 {
				if got := sendNumbered(c, "/v1/wallets/0x#/portfolio", 4*load+n, 400*time.Millisecond); got != 200 {
					t.Errorf("load %d: another wallet gets %d", load, got)
				}
			}
		}
	})
}

func TestBrokenRequestOrModelStopsNoOther(t *testing.T) {
	const gemini = "/v1beta/models/gemini-2.5-flash-"
	for _, row := range []struct{ preset, broken, healthy string }{
		{"gemini", gemini + `broken:generateContent {"n":#}`, gemini + `lite:generateContent {"n":#}`},
		{"openai", `/responses {"input":"#","model":"broken"}`, `/responses {"input":"#","model":"other"}`},
		{"openai", `/responses {"input":"broken","model":"m"}`, `/responses {"input":"#","model":"m"}`},
		{"etherscan-free", "/?action=broken&page=#", "/?action=txlist&page=#"},
		{"moralis-free", "/0xbroken/erc20", "/0x#/erc20"},
		{"github-token", "/repos/ann/broken", "/repos/ann/other#"},
	} {
		standaloneAndOnThree(t, row.preset, func(t *testing.T, launch func(string) *e2e.Cluster) {
			c := launch((&brokenAPI{word: "broken", status: 500}).document(t, row.preset))
			for n := range 6 * len(c.Nodes) {
				sendNumbered(c, row.broken, n, 400*time.Millisecond)
			}
			// An open route would make the request wait for its probe.
			if got := sendNumbered(c, row.healthy, len(c.Nodes)-1, 0); got != 200 {
				t.Errorf("another request gets %d", got)
			}
			if got := apiHealth(t, c); len(c.Nodes) == 1 && strings.Contains(row.broken, "#") && got != 0.5 {
				t.Errorf("health is %v, so the success has closed the broken route too", got)
			}
		})
	}
}

const coinPrice = "/api/v3/simple/price?vs_currencies=usd&ids=coin#"

func TestOutageOfTheOnlyRoute(t *testing.T) {
	standaloneAndOnThree(t, "100 ids", func(t *testing.T, launch func(string) *e2e.Cluster) {
		api := &brokenAPI{status: 503}
		c := launch(api.document(t, "coingecko"))
		for n := range 100 {
			sendNumbered(c, coinPrice, n, 20*time.Millisecond)
		}
		// Each node sends five requests, four retries, and the probes of the 10 s in which requests wait.
		if got, most := api.attempts.Load(), int64((5+4+20)*len(c.Nodes)); got > most {
			t.Errorf("%d attempts, want at most %d", got, most)
		}
		time.Sleep(3 * time.Second) // virtual
		doc := apiStatus(c)
		isListed := slices.ContainsFunc(doc.Problems, func(p status.Problem) bool { return p.Kind == "route_failing" })
		if p := doc.Providers["api"]; !isListed || p.State != clustertest.Closed || !slices.Equal(p.FailingRoutes, []string{"/api/v3/simple/price"}) {
			t.Errorf("the breaker is %s, the failing routes are %q, the problems are %+v", p.State, p.FailingRoutes, doc.Problems)
		}
		if p := doc.Providers["api"]; p.WaitedMS.P99 != 0 || p.MostlyWaits {
			t.Errorf("waits for a probe count as waits for quota: %+v", p.WaitedMS)
		}
		if c.Controller != nil {
			listed := clustertest.NewBench(c).API("GET", "/api/v1/breakers", "").Body
			if !strings.Contains(string(listed), `"failing_routes":["/api/v3/simple/price"]`) {
				t.Errorf("the breakers are %s", listed)
			}
		}
		if got := apiHealth(t, c); got != 0 {
			t.Errorf("health is %v during the outage", got)
		}
		api.repaired.Store(true)
		for n := range 9 {
			if got := sendNumbered(c, coinPrice, 100+n, 0); got != 200 {
				t.Errorf("status %d after the outage", got)
			}
		}
		if got := apiHealth(t, c); got != 1 {
			t.Errorf("health is %v after the outage", got)
		}
	})
}

func TestChatHearsOnlyOfLastingRouteFailures(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		hook := &chat{}
		file := filepath.Join(t.TempDir(), "url")
		rig.Must(t, os.WriteFile(file, []byte(e2e.NewServer(t, hook).URL), 0o600))
		api := &brokenAPI{status: 503}
		b := start(t, 3, api.document(t, "coingecko")+fmt.Sprintf("notify: [{url_file: %q, events: [breaker_open]}]", file))
		for n := range 60 {
			sendNumbered(b.Cluster, coinPrice, n, time.Second)
			if _, posted := hook.got(); n < 25 && posted != nil {
				t.Fatalf("after %d s: %+v", n, posted)
			}
		}
		if _, posted := hook.got(); len(posted) != 1 || !strings.Contains(posted[0].Text, "/api/v3/simple/price") {
			t.Errorf("posted %+v", posted)
		}
	})
}

func TestResetClosesRouteBreakers(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		api := &brokenAPI{status: 503}
		b := start(t, 3, api.document(t, "coingecko, circuit_breaker: {timeout: 1h}"))
		for n := range 21 {
			sendNumbered(b.Cluster, coinPrice, n, 0)
		}
		api.repaired.Store(true)
		for _, want := range []int{503, 200} {
			for n := range 3 {
				if got := sendNumbered(b.Cluster, coinPrice, 21+n, 0); got != want {
					t.Errorf("node %d: status %d, want %d", n, got, want)
				}
			}
			b.API("POST", "/api/v1/breakers/api/reset", "")
			time.Sleep(time.Second) // virtual
		}
	})
}

func TestAnotherUpstreamBeginsWithClosedBreakers(t *testing.T) {
	const settings = "coingecko, circuit_breaker: {timeout: 1h}"
	for name, row := range map[string]struct {
		request         string
		readded, isHeld bool
	}{
		"the upstream's breaker": {request: "/route#"},
		"a route's breaker":      {request: coinPrice},
		"removed and added":      {request: "/route#", readded: true},
		"held open":              {request: "/route#", isHeld: true},
	} {
		for _, nodes := range []int{1, 3} {
			if row.isHeld && nodes == 1 {
				continue // Only a controller can hold a breaker.
			}
			e2e.RunVirtual(t, fmt.Sprint(name, " on ", nodes), func(t *testing.T) {
				api := &brokenAPI{status: 503}
				first := api.document(t, settings)
				c, configure := startWithFile(t, nodes, first)
				for n := range 21 {
					sendNumbered(c, row.request, n, 100*time.Millisecond)
				}
				api.repaired.Store(true)
				if got := sendNumbered(c, row.request, 21, 0); got != 503 {
					t.Fatalf("status %d before the change", got)
				}
				want := 200
				if row.isHeld {
					clustertest.NewBench(c).API("POST", "/api/v1/breakers/api/trip", "")
					want = 503
				}
				if row.readded {
					configure(strings.Replace(first, "{api:", "{other:", 1))
					configure(first)
				} else {
					configure(api.document(t, settings))
				}
				for n := range nodes {
					if got := sendNumbered(c, row.request, 30+n, 0); got != want {
						t.Errorf("status %d after the change, want %d", got, want)
					}
				}
			})
		}
	}
}

// startWithFile starts one standalone node or a cluster, and returns a function that replaces its configuration file.
func startWithFile(t *testing.T, nodes int, yaml string) (*e2e.Cluster, func(yaml string)) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	write := func(yaml string) {
		rig.Must(t, os.WriteFile(file, []byte(yaml), 0o600))
	}
	write(yaml)
	c := e2e.Start(t, nodes, yaml, func(o *cluster.Options) {
		o.Config, o.ConfigFile, o.Token = nil, file, clustertest.Token
		if nodes > 1 {
			e2e.Controlled(o)
		}
	})
	return c, func(yaml string) {
		write(yaml)
		rig.Must(t, c.Reload())
		time.Sleep(time.Second) // virtual
	}
}
