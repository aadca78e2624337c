package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func always(status int, body string, headers ...string) respondFunc {
	return func(w http.ResponseWriter, _ *http.Request, _ string) { reply(w, status, body, headers...) }
}

func TestEtherscanIsCachedAlthoughPrivate(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const target = "/v2/api?module=account&action=txlist&address="
		v := startVendor(t, "etherscan-free", always(200, `{"status":"1","message":"OK","result":[]}`, "Cache-Control: private"))
		for range 5 {
			v.send(target+"0xaa", "")
		}
		statuses, _ := v.Client.Burst(30, http.MethodGet, v.URL(0)+"/api"+target+"0xbb")
		if v.received("0xaa") != 1 || v.received("0xbb") != 1 || statuses[200] != 30 {
			t.Errorf("five cost %d, and thirty cost %d with the statuses %v", v.received("0xaa"), v.received("0xbb"), statuses)
		}
	})
}

func TestBasePathArrivesOnce(t *testing.T) {
	for preset, paths := range map[string][2]string{
		"etherscan-free": {"/v2/api", ""},
		"google-maps":    {"/maps/api", "/geocode/json"},
		"moralis-free":   {"/api/v2.2", "/0x1/erc20"},
		"cloudflare-api": {"/client/v4", "/zones"},
	} {
		e2e.RunVirtual(t, preset, func(t *testing.T) {
			base, rest := paths[0], paths[1]
			v := startVendor(t, preset, func(w http.ResponseWriter, r *http.Request, _ string) {
				reply(w, 200, r.URL.Path, "Cache-Control: no-store")
			})
			for sent, want := range map[string]string{base + rest: base + rest, rest: base + rest, base + "x": base + base + "x"} {
				if got := v.send(sent, "").Body; got != want {
					t.Errorf("%q arrives as %s, want %s", sent, got, want)
				}
			}
		})
	}
	e2e.RunVirtual(t, "another upstream", func(t *testing.T) {
		server := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { reply(w, 200, r.URL.Path) }))
		c := e2e.Start(t, 1, fmt.Sprintf("providers: {api: {upstream: %q}}", server.URL+"/v2/api"))
		if got := c.Client.Get(c.URL(0) + "/api/v2/api").Body; got != "/v2/api/v2/api" {
			t.Errorf("the path arrives as %s", got)
		}
	})
}

func TestGitHubRefusalKeepsItsReset(t *testing.T) {
	for _, row := range []struct {
		resource, target, request, response string
		status                              int
	}{
		{"search", "/search/issues?q=a", "", `{"message":"API rate limit exceeded for user ID 1."}`, 403},
		{"graphql", "/graphql", `{"query":"{viewer{id}}"}`, `{"errors":[{"type":"RATE_LIMITED"}]}`, 200},
	} {
		e2e.RunVirtual(t, row.resource, func(t *testing.T) {
			reset := fmt.Sprint(time.Now().Unix() + 45)
			v := startVendor(t, "github-token", always(row.status, row.response,
				"X-RateLimit-Remaining: 0", "X-RateLimit-Resource: "+row.resource, "X-RateLimit-Reset: "+reset))
			got := v.send(row.target, row.request)
			if got.Status != row.status || got.Header.Get("X-RateLimit-Remaining") != "0" || got.Header.Get("X-RateLimit-Reset") != reset {
				t.Error(got)
			}
		})
	}
}

// Octokit and go-github ignore Retry-After for the hourly quota. They recognize it by a remainder
// of 0, and wait for the reset.
func TestOwnRefusalHasGitHubsReset(t *testing.T) {
	const spent = `{"message":"API rate limit exceeded for user ID 1."}`
	for name, row := range map[string]struct {
		preset, response, remaining string
		status                      int
		hasReset                    bool
	}{
		"spent":           {"github-token", spent, "0", 403, true},
		"spent, with 429": {"github-token", spent, "0", 429, true},
		"last request":    {"github-token", "{}", "0", 200, true},
		"secondary limit": {"github-token", `{"message":"You have exceeded a secondary rate limit."}`, "9", 403, true},
		"headers dropped": {"github-token, response_fields: {pass: [Alt-Svc]}", spent, "0", 403, false},
		"another format":  {`coingecko-demo, response_fields: {pass: ["X-RateLimit-*"]}`, "{}", "0", 429, false},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			reset := time.Now().Unix() + 45
			v := startVendor(t, row.preset, always(row.status, row.response, "Cache-Control: private", "Retry-After: 45",
				"X-RateLimit-Remaining: "+row.remaining, "X-RateLimit-Resource: core", fmt.Sprint("X-RateLimit-Reset: ", reset)))
			if row.status == http.StatusOK {
				v.send("/user", "")
				time.Sleep(time.Second) // virtual
			}
			for range 2 {
				got := v.send("/user", "")
				remaining, stated := got.Header.Get("X-RateLimit-Remaining"), got.Header.Get("X-RateLimit-Reset")
				want := []string{""}
				if row.hasReset { // Date has whole seconds, so the proxy may wait a second longer.
					want = []string{fmt.Sprint(reset), fmt.Sprint(reset + 1)}
				}
				if got.Status != 429 || (remaining == "0") != row.hasReset || !slices.Contains(want, stated) {
					t.Errorf("status %d with %q left until %q, want %q", got.Status, remaining, stated, want)
				}
			}
		})
	}
}

func TestOnlyCloudflaresDefaultPolicyClosesTheAccount(t *testing.T) {
	for name, row := range map[string]struct {
		headers []string
		want    int
	}{
		"a product":     {[]string{"Retry-After: 300", `Ratelimit: "rtwo_gw_apigw";r=0;t=300`}, 200},
		"both policies": {[]string{"Retry-After: 300", `Ratelimit: "rtwo_gw_apigw";r=0;t=300, "default";r=1100;t=200`}, 200},
		"no headers":    {nil, 200},
		"the account":   {[]string{"Retry-After: 300", `Ratelimit: "default";r=0;t=300`}, 429},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			v := startVendor(t, "cloudflare-api", func(w http.ResponseWriter, r *http.Request, _ string) {
				if strings.Contains(r.URL.Path, "/r2/") {
					reply(w, 429, `{"success":false}`, row.headers...)
					return
				}
				reply(w, 200, `{"success":true}`, `Ratelimit: "default";r=1100;t=200`)
			})
			refused, next := v.send("/accounts/1/r2/buckets", ""), v.send("/zones/1/dns_records", "")
			if refused.Status != 429 || next.Status != row.want {
				t.Errorf("%v, and then %v", refused, next)
			}
		})
	}
}

func TestMoralisStopsAtItsStatedWeight(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		v := startVendor(t, "moralis-free", always(200, "{}", "X-Request-Weight: 1250"))
		for i := range 40 {
			v.send(fmt.Sprintf("/wallets/0x%d/net-worth", i), "")
		}
		if sent, counted := v.received("net-worth"), v.counted(); sent != 32 || counted != 40_000 {
			t.Errorf("%d were sent, and %v CU counted", sent, counted)
		}
	})
}

func TestCoinMarketCapErrorIsNotStored(t *testing.T) {
	for code, want := range map[string]int{`"500"`: 2, `500`: 2, `"1006"`: 2, `0`: 1, `"0"`: 1} {
		e2e.RunVirtual(t, code, func(t *testing.T) {
			v := startVendor(t, "coinmarketcap-basic", always(200, `{"status":{"error_code":`+code+`,"credit_count":1}}`))
			for range 2 {
				v.send("/v1/cryptocurrency/listings/latest?limit=500", "") // The request contains the code.
				time.Sleep(2 * time.Second)                                // virtual
			}
			if got := v.received("listings"); got != want {
				t.Errorf("%d were sent, want %d", got, want)
			}
		})
	}
}

func TestHeliusMethodsKeepTheirOwnRates(t *testing.T) {
	const result = `{"jsonrpc":"2.0","id":1,"result":1}`
	for method, row := range map[string]struct{ perSecond, calls int }{
		"getAsset": {2, 8}, "sendTransaction": {1, 4}, "getProgramAccounts": {5, 8},
	} {
		e2e.RunVirtual(t, method, func(t *testing.T) {
			var recent []time.Time
			v := startVendor(t, "helius-free", func(w http.ResponseWriter, _ *http.Request, body string) {
				recent = slices.DeleteFunc(recent, func(at time.Time) bool { return time.Since(at) > 990*time.Millisecond })
				if strings.Contains(body, method) {
					recent = append(recent, time.Now())
				}
				if len(recent) > row.perSecond {
					t.Errorf("%d calls within a second", len(recent))
				}
				reply(w, 200, result)
			})
			time.Sleep(2 * time.Second) // virtual; a rate is empty at the start.
			e2e.Together(row.calls+1, func(i int) {
				if i < row.calls {
					if got := v.send("/", call(method, i)); got.Body != result {
						t.Error(got)
					}
					return
				}
				for n := range 8 {
					time.Sleep(400 * time.Millisecond) // virtual
					began := time.Now()
					if got := v.send("/", call("getBalance", n)); got.Body != result || time.Since(began) > vendorLatency+10*time.Millisecond {
						t.Errorf("getBalance gets %d after %v", got.Status, time.Since(began))
					}
				}
			})
		})
	}
}

func TestHeliusPrices(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		v := startVendor(t, "helius-free", always(200, `{"jsonrpc":"2.0","id":1,"result":1}`))
		v.send("/", call("getBalance", 1))
		v.send("/", call("getTransactionsForAddress", 1))
		v.send("/v0/addresses/1/transactions", "")
		v.send("/v0/transactions", `{"transactions":["1"]}`)
		if got := v.counted(); got != 1+10+100+100 {
			t.Errorf("%v credits were counted", got)
		}
	})
}

func TestInfuraBillsNoThrottleOrFailure(t *testing.T) {
	for _, status := range []int{429, 503} {
		e2e.RunVirtual(t, fmt.Sprint(status), func(t *testing.T) {
			v := startVendor(t, "infura-core", always(status, `{"jsonrpc":"2.0","id":1,"error":{"code":-32005,"message":"Too Many Requests"}}`))
			v.send("/", `{"jsonrpc":"2.0","id":1,"method":"eth_getLogs","params":[{}]}`)
			if got := v.counted(); got != 0 || v.received("eth_getLogs") == 0 {
				t.Errorf("%v credits were counted for %d attempts", got, v.received("eth_getLogs"))
			}
		})
	}
}

func TestEmptyBalanceKeepsOpenAIsCode(t *testing.T) {
	type names struct{ Code, Type string }
	for _, preset := range []string{"openai", "openai-tier-1"} {
		for _, want := range []names{{"insufficient_quota", "insufficient_quota"}, {"credit_balance_exhausted", "invalid_request_error"}} {
			e2e.RunVirtual(t, preset+" "+want.Code, func(t *testing.T) {
				refusal := fmt.Sprintf(`{"error":{"message":"No credits.","code":%q,"type":%q}}`, want.Code, want.Type)
				v := startVendorNodes(t, 2, preset, always(429, refusal), e2e.Controlled)
				for _, node := range []int{0, 0, 1} {
					got := v.Client.Send(http.MethodPost, v.URL(node)+"/api/v1/responses", `{"input":"Hi"}`)
					var body struct{ Error names }
					if err := json.Unmarshal([]byte(got.Body), &body); err != nil || got.Status != 429 || body.Error != want {
						t.Errorf("node %d: %d %s", node, got.Status, got.Body)
					}
					time.Sleep(time.Second) // virtual
				}
				if got := v.received("responses"); got != 1 {
					t.Errorf("%d were sent", got)
				}
			})
		}
	}
}
