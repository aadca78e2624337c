package node

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// shippedFiles are the configurations that users start with.
func shippedFiles(t *testing.T) map[string][]byte {
	t.Helper()
	const root = "../../../"
	must := func(text []byte, err error) []byte {
		if err != nil || len(text) == 0 {
			t.Fatalf("no configuration: %v", err)
		}
		return text
	}
	// Debian's is derived by a command of the release script.
	derive := regexp.MustCompile(`(?m)^sed (.*\\\n)*.* deploy/config/config\.yaml`).Find(must(os.ReadFile(root + "deploy/release/build.sh")))
	sh := exec.CommandContext(t.Context(), "sh")
	sh.Dir, sh.Stdin = root, strings.NewReader(string(derive))
	return map[string][]byte{
		"compose":    must(os.ReadFile(root + "deploy/config/config.yaml")),
		"debian":     must(sh.Output()),
		"kubernetes": must(os.ReadFile(root + "deploy/k8s/base/config.yaml")),
	}
}

// shipped is a node with a shipped configuration in front of the providers' own tiers.
type shipped struct {
	*e2e.Client

	node  *e2e.Node
	fake  *fakeprovider.Server
	url   string
	plans bool // the *_PLAN variables are set
}

func startShipped(t *testing.T, file []byte, plans bool) *shipped {
	t.Helper()
	env := map[string]string{
		"ZERION_API_KEY": fakeprovider.DemoZerionKey, "COINGECKO_API_KEY": fakeprovider.DemoCoinGeckoKey, "ALCHEMY_API_KEY": fakeprovider.DemoAlchemyKey,
	}
	coinGecko := "coingecko-basic"
	if plans {
		coinGecko = "coingecko-demo"
		env["ZERION_PLAN"], env["COINGECKO_PLAN"], env["ALCHEMY_PLAN"] = "zerion-developer", coinGecko, "alchemy-free"
	}
	lookup := func(name string) (string, bool) { value, ok := env[name]; return value, ok }
	doc, _, err := config.ParseFile(file, lookup)
	rig.Must(t, err)
	s := &shipped{Client: e2e.NewClient(t), fake: fakeprovider.New(fakeprovider.Options{}), plans: plans}
	// With plans the providers only count, so that any excess shows.
	rig.Must(t, s.fake.Subscribe(!plans, "zerion-developer", coinGecko, "alchemy-free"))
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/coingecko/") {
			r.Host = strings.TrimPrefix(doc.Providers["coingecko"].Upstream, "https://")
			w.Header()["Age"] = r.URL.Query()["age"]
		}
		s.fake.Handler().ServeHTTP(w, r)
	}))
	t.Cleanup(cdn.Close)
	addr := cdn.Listener.Addr().String()
	s.node = e2e.StartNode(t, fakeprovider.Redirect(doc, addr), slog.LevelError, func(o *node.Options) {
		o.Lookup, o.DebugAdmittedAt = lookup, true
		o.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { // usage probes too
			return new(net.Dialer).DialContext(ctx, network, addr)
		}
	})
	s.url = "http://" + s.node.Addr().String()
	return s
}

// expect sends a GET as soon as Zerion's rolling window, which paces requests, lets it pass.
func (s *shipped) expect(status int, path string) e2e.Answer {
	s.T.Helper()
	var a e2e.Answer
	s.Eventually("room in Zerion's second", func() bool {
		a = s.Get(s.url + path)
		if !s.plans {
			return !strings.Contains(a.Body, "Your request had been throttled") // Only Zerion enforces the window.
		}
		return !strings.Contains(a.Body, `"zerion/default/second"`)
	})
	if a.Status != status {
		s.T.Fatalf("%s: %d %s, want %d", path, a.Status, a.Body, status)
	}
	return a
}

func shippedCall(method string, i int) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":["0x%[1]x","0x1"]}`, i, method)
}

func TestShippedConfigurations(t *testing.T) {
	for name, file := range shippedFiles(t) {
		for _, plans := range []bool{false, true} {
			for scenario, run := range map[string]func(*shipped){
				"limits": (*shipped).limits, "prices": (*shipped).prices, "cache": (*shipped).cache,
				"pagination": (*shipped).pagination, "request errors": (*shipped).requestErrors,
			} {
				t.Run(fmt.Sprintf("%s/plans=%t/%s", name, plans, scenario), func(t *testing.T) {
					if name != "compose" {
						e2e.Slow(t)
					}
					t.Parallel()
					run(startShipped(t, file, plans))
				})
			}
		}
	}
}

// limits asks each provider for more than its shortest free window holds.
func (s *shipped) limits() {
	zerion := 3
	if s.plans {
		zerion = 2 // a rolling window gives a fifth at once, and the rest over its length
	}
	for _, row := range []struct {
		room int
		send func(i int) e2e.Answer
	}{
		{zerion, func(i int) e2e.Answer { return s.Get(fmt.Sprintf("%s/zerion/v1/wallets/0x%d/portfolio", s.url, i)) }},
		{100, func(i int) e2e.Answer { return s.Get(fmt.Sprintf("%s/coingecko/api/v3/ping?n=%d", s.url, i)) }},
		{6, func(i int) e2e.Answer {
			return s.Send("POST", s.url+"/alchemy/", shippedCall("eth_getBlockReceipts", i))
		}},
	} {
		for i := range row.room + 10 {
			if a := row.send(i); a.Status != http.StatusOK && (i < row.room || a.Status != http.StatusTooManyRequests) {
				s.T.Errorf("request %d where the provider has room for %d: %d %s", i+1, row.room, a.Status, a.Body)
				break
			}
		}
	}
	for i := 0; s.plans && i < 10; i++ {
		s.expect(http.StatusOK, fmt.Sprintf("/zerion/v1/wallets/0xf%d/portfolio", i))
	}
	for _, account := range s.fake.Usage(s.plans) {
		for _, w := range account.Windows {
			if w.Over() > 0 || w.Used == 0 {
				s.T.Errorf("%s: %+v", account.Account, w)
			}
		}
	}
}

// prices compares the month that the node counts with Alchemy's bill.
func (s *shipped) prices() {
	var calls []string
	for i, method := range strings.Fields(`eth_chainId eth_blockNumber eth_gasPrice eth_getBalance eth_call eth_getLogs
		eth_getBlockReceipts eth_sendRawTransaction eth_estimateUserOperationGas alchemy_requestGasAndPaymasterAndData`) {
		calls = append(calls, shippedCall(method, i))
	}
	if a := s.Send("POST", s.url+"/alchemy/", "["+strings.Join(calls, ",")+"]"); strings.Count(a.Body, `"result"`) != len(calls) {
		s.T.Fatalf("%d %s", a.Status, a.Body)
	}
	if !s.plans {
		return
	}
	s.expect(http.StatusOK, "/alchemy/nft/v3/getNFTsForOwner?owner=0x1")
	billed := float64(s.fake.Usage(true)[0].Windows[0].Used / config.Unit)
	counted := func() float64 { return s.node.Status().Providers["alchemy"].Accounts[0].Windows[0].Used }
	e2e.Eventually(s.T, "the node counts what Alchemy bills", func() bool { return counted() == billed },
		func() string { return fmt.Sprintf("counted %v, billed %v", counted(), billed) })
}

func (s *shipped) cache() {
	for p, send := range map[fakeprovider.Provider]func() e2e.Answer{
		fakeprovider.Zerion:    func() e2e.Answer { return s.Get(s.url + "/zerion/v1/wallets/0x1/portfolio") },
		fakeprovider.CoinGecko: func() e2e.Answer { return s.Get(s.url + "/coingecko/api/v3/ping") },
		fakeprovider.Alchemy:   func() e2e.Answer { return s.Send("POST", s.url+"/alchemy/", shippedCall("eth_getBalance", 1)) },
	} {
		send()
		if a := send(); a.Status != http.StatusOK || !strings.Contains(a.Header.Get("Cache-Status"), "hit") || a.Header.Get("Set-Cookie") != "" {
			s.T.Errorf("%s: %d %v, want a hit without a cookie", p, a.Status, a.Header)
		}
	}
	const stale = "/coingecko/api/v3/ping?age=61"
	s.expect(http.StatusOK, stale)
	s.fake.Close() // 503 from now on
	// Without no-cache, a response that arrived stale is a plain hit for its first seconds.
	a, err := s.Try("GET", s.url+stale, "", "Cache-Control", "no-cache, stale-if-error=120")
	if err != nil || a.Status != http.StatusOK || a.Header.Get("X-Degraded") != "cache" {
		s.T.Errorf("no stale fallback: %+v, %v", a, err)
	}
}

func (s *shipped) pagination() {
	next := s.url + "/zerion/v1/wallets/0x1/transactions/"
	for range 3 {
		path, ok := strings.CutPrefix(next, s.url)
		if !ok {
			s.T.Fatalf("links.next %q leaves the proxy", next)
		}
		var page struct {
			Links map[string]string `json:"links"`
		}
		rig.Must(s.T, json.Unmarshal([]byte(s.expect(http.StatusOK, path).Body), &page))
		next = page.Links["next"]
	}
	if next != "" {
		s.T.Errorf("the last page leads to %s", next)
	}
}

// requestErrors take neither the key nor the provider from other callers.
func (s *shipped) requestErrors() {
	for i := range 6 {
		s.expect(http.StatusServiceUnavailable, fmt.Sprintf("/zerion/v1/wallets/new%d/portfolio", i))
		if s.plans {
			s.expect(http.StatusUnauthorized, fmt.Sprintf("/coingecko/api/v3/coins/coin%d/market_chart?days=max", i))
		}
	}
	s.expect(http.StatusOK, "/zerion/v1/wallets/0x1/portfolio")
	s.expect(http.StatusOK, "/coingecko/api/v3/ping")
}
