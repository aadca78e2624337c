package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

const vendorKey = "key-of-the-account"

// ownMocks leaves the upstreams to the test, which must name a mock for every provider.
func ownMocks(o *cluster.Options) {
	o.RealProviders = true
	o.Lookup = func(name string) (string, bool) { return vendorKey, strings.HasSuffix(name, "_API_KEY") }
}

// apiproxy runs the command line and returns all that it prints.
func (b *bench) apiproxy(line string) (string, error) {
	bin, err := rig.CurrentBin("apiproxy.internal/controlplane/cmd/apiproxy")
	if err != nil {
		return "", err
	}
	cmd := exec.Command(filepath.Join(bin, "apiproxy"), strings.Fields(line)...)
	cmd.Env = []string{"HOME=" + b.Dir, "APIPROXY_SERVER=" + b.ControlURL(), "APIPROXY_TOKEN=" + clustertest.Token}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustRun is apiproxy for a command that succeeds without a warning.
func (b *bench) mustRun(line string) string {
	b.T.Helper()
	out, err := b.apiproxy(line)
	if err != nil || strings.Contains(strings.ToLower(out), "warning") {
		b.T.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

func (b *bench) firstAccount(provider string) status.Account {
	var state struct{ Providers map[string]status.Provider }
	clustertest.Decode(b.T, b.API("GET", "/status?format=json", "").Body, &state)
	return state.Providers[provider].Accounts[0]
}

// Alchemy's free account has 3,000 CU at once and 300 a second, over all its networks.
func TestNetworksShareOneQuota(t *testing.T) {
	const price = 250
	networks := map[string]string{"alchemy": "eth-mainnet", "base": "base-mainnet", "solana": "solana-mainnet"}
	for _, way := range []string{"commands", "file"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			var spent atomic.Int64
			mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				network, found := strings.CutSuffix(r.URL.Path[1:], "/v2/"+vendorKey)
				if !found {
					w.WriteHeader(http.StatusUnauthorized)
				}
				spent.Add(price)
				fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":%q}`, network)
			}))
			t.Cleanup(mock.Close)
			text := "providers: {alchemy: {preset: alchemy-free, upstream: '" + mock.URL + "/eth-mainnet'}}"
			if way == "file" {
				text = networksOfTheGuide(t, mock.URL)
			}
			b := start(t, 3, "rate_limit: {global: {rate: 1000}, per_ip: {rate: 1000}}\n"+text, ownMocks)
			call := func(node int, provider, wait string) bool {
				a, err := b.Try("POST", b.URL(node%3)+"/"+provider, `{"jsonrpc":"2.0","id":1,"method":"alchemy_getTransactionReceipts","params":[]}`, "X-Proxy-Max-Wait", wait)
				if err != nil || (a.Status != 429 && !strings.Contains(a.Body, networks[provider])) {
					t.Errorf("%s: %d %s %v", provider, a.Status, a.Body, err)
				}
				return a.Status == 200
			}
			b.Eventually("the first network is served", func() bool { return call(0, "alchemy", "5s") })
			if way == "commands" {
				if out := b.mustRun("providers add base --like alchemy --dry-run upstream=" + mock.URL); !strings.Contains(out, "dry run") {
					t.Fatal(out)
				}
				b.mustRun("providers add base --like alchemy --wait=30s upstream=" + mock.URL + "/base-mainnet")
				b.mustRun("providers add solana --like alchemy --wait=30s upstream=" + mock.URL + "/solana-mainnet")
			}
			begin, before := time.Now(), spent.Load()
			for provider := range networks {
				for node := range 3 {
					b.Eventually(provider+" is served", func() bool { return call(node, provider, "5s") })
				}
			}
			e2e.Together(90, func(i int) { call(i/3, []string{"alchemy", "base", "solana"}[i%3], "1s") })
			got, most := spent.Load()-before, 3000+int64(300*time.Since(begin).Seconds())
			t.Logf("%d CU arrived, and the account allows %d", got, most)
			if got > most {
				t.Errorf("%d CU arrived, but the account allows %d", got, most)
			}
			b.Eventually("each network shows the month of all", func() bool {
				return b.firstAccount("base").Windows[0].Used >= float64(spent.Load()) && b.firstAccount("alchemy").Windows[0].Used >= float64(spent.Load())
			})
			b.mustRun("providers set base preset=alchemy-payg --wait=30s")
			if plan := b.firstAccount("solana").Plan; plan != "alchemy-payg" {
				t.Errorf("another network has the plan %s", plan)
			}
			b.Eventually("the network keeps its host", func() bool { return call(0, "base", "5s") })
		})
	}
}

// networksOfTheGuide is the guide's file, with the mock in place of every host.
func networksOfTheGuide(t *testing.T, mock string) string {
	page, err := os.ReadFile("../../../docs/guides/add-a-provider.md")
	_, section, _ := strings.Cut(string(page), "## Several networks")
	_, text, found := strings.Cut(section, "```yaml\n")
	if err != nil || !found {
		t.Fatal("the guide has no file: ", err)
	}
	text, _, _ = strings.Cut(text, "```")
	text = regexp.MustCompile(`(?m)^   `).ReplaceAllString(text, "") // The block is in a list.
	text = strings.ReplaceAll(text, "}}}\n", `}}, upstream: "https://eth-mainnet.g.alchemy.com"}`+"\n")
	text = regexp.MustCompile(`https://([a-z-]+)\.g\.alchemy\.com`).ReplaceAllString(text, mock+"/$1")
	if strings.Count(text, "preset:") != strings.Count(text, mock) {
		t.Fatalf("a provider would be called at its real host:\n%s", text)
	}
	return text
}

// An Analyst key has used 120,000 of 500,000 credits, which is more than the month of Basic.
func TestLargerPlanIsNamedAndAdopted(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.UserAgent() == "", r.Header.Get("X-Cg-Pro-Api-Key") != vendorKey:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/api/v3/key":
			io.WriteString(w, `{"plan":"Analyst","rate_limit_request_per_minute":500,"monthly_call_credit":500000,"current_total_monthly_calls":120000}`)
		default:
			io.WriteString(w, `{"bitcoin":{"usd":65000}}`)
		}
	}))
	t.Cleanup(mock.Close)
	for _, command := range []string{
		"limits set coingecko/month 500000",
		"providers set coingecko preset=coingecko-analyst upstream=" + mock.URL,
	} {
		b := start(t, 1, "providers: {coingecko: {preset: coingecko-basic, upstream: '"+mock.URL+"'}}", ownMocks)
		b.Eventually("the probe is read", func() bool { return b.firstAccount("coingecko").State == status.AccountSpent })
		out, _ := b.apiproxy("providers test coingecko --proxy " + b.URL(0))
		if !strings.Contains(out, "  apiproxy "+command+"\n") {
			t.Fatalf("providers test does not show %s:\n%s", command, out)
		}
		t.Log(out)
		b.mustRun(command + " --wait=30s")
		b.Eventually("the key is served", func() bool { return b.Get(b.URL(0)+"/coingecko/api/v3/ping").Status == 200 })
		if month := b.firstAccount("coingecko").Windows[0]; month.Limit != 500000 || month.Used < 120000 {
			t.Errorf("%+v", month)
		}
	}
}

// Zerion states a key's limits in fields that other callers do not get.
func TestCountersNameThePreset(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("RateLimit-Org-Second-Limit", "1")
		w.Header().Set("RateLimit-Org-Day-Limit", "300")
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"data":{}}`)
	}))
	t.Cleanup(mock.Close)
	b := start(t, 1, "providers: {zerion: {preset: zerion, upstream: '"+mock.URL+"'}}", ownMocks)
	command := "providers set zerion preset=zerion-demo upstream=" + mock.URL
	if out := b.mustRun("providers test zerion --proxy " + b.URL(0)); !strings.Contains(out, command) {
		t.Fatal(out)
	}
	b.mustRun(command + " --wait=30s")
	if out := b.mustRun("providers test zerion --proxy " + b.URL(0)); !strings.HasSuffix(out, "The preset zerion-demo fits this key.\n") {
		t.Error(out)
	}
}
