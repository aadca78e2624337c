package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestErrorWithStatus200NeverReplacesAGoodCopy(t *testing.T) {
	const good = `{"status":"1","data":"good","error_message":null}`
	const ownSignal = `auth: {type: none}, cache_mode: default, signals: [{status: 200, json: {at: error_message, matches: "*"}, means: failure}]`
	for _, c := range []struct{ settings, path, good, failure string }{
		{"preset: coingecko", "/api/v3/global", good, `{"status":{"error_code":10006,"error_message":"You've reached your limit."}}`},
		{"preset: coingecko-demo", "/api/v3/global", good, `{"status":{"error_code":500,"error_message":"Try again"}}`},
		{"preset: coingecko-pro", "/api/v3/coins/bitcoin", good, `{"error":"coin not found"}`},
		{"preset: zerion", "/v1/chains/", good, `{"errors":[{"title":"Internal error","detail":""}]}`},
		{"preset: alchemy-free", "/nft/v3/getNFTMetadata", `{"tokenId":"1","error":"Token does not exist"}`, `{"error":{"message":"Something went wrong"}}`},
		{"preset: etherscan-free", "?module=account&page=0", `{"status":"0","message":"No transactions found","result":[]}`, `{"status":"0","message":"Too busy","result":""}`},
		{"preset: google-maps", "/geocode/json?address=MAX_ELEMENTS_EXCEEDED", `{"status":"ZERO_RESULTS"}`, `{"status":"MAX_ELEMENTS_EXCEEDED"}`},
		{"preset: coinmarketcap-basic", "/v1/x", `{"status":{"error_code":"0"}}`, `{"status":{"error_code":"500"}}`},
		{"preset: moralis-free", "/0x1/balance", good, `{"message":"Unknown error occurred"}`},
		{"preset: helius-free", "/v0/addresses/a/transactions", `[]`, `{"error":"Unexpected failure"}`},
		{ownSignal, "/x", good, `{"error_message":"try again"}`},
	} {
		t.Run(c.settings[:min(len(c.settings), 30)], func(t *testing.T) {
			var body atomic.Pointer[string]
			provider := func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if body.Load() == nil {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				fmt.Fprint(w, *body.Load())
			}
			yaml := "proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: UPSTREAM, cache_ttl: 10s, " + c.settings + "}}"
			onOneAndThreeNodes(t, provider, yaml, func(t *testing.T, b *clustertest.Bench) {
				get := func(sent *string) string {
					body.Store(sent)
					a, err := b.Try("GET", b.URL(0)+"/api"+c.path, "")
					rig.Must(t, err)
					time.Sleep(time.Second) // virtual
					return a.Body
				}
				get(&c.good)
				if got := get(&c.failure); got != c.good {
					t.Fatalf("the result is not cached: %s", got)
				}
				time.Sleep(11 * time.Second) // virtual
				get(&c.failure)
				if got := get(nil); got != c.good {
					t.Errorf("an outage is covered with %s", got)
				}
			})
		})
	}
}

func TestBatchWithOneUncachedCallWorksWithoutTheArray(t *testing.T) {
	provider := func(w http.ResponseWriter, r *http.Request) {
		var calls []struct {
			ID     json.RawMessage
			Params []string
		}
		_ = json.NewDecoder(r.Body).Decode(&calls) // The node's own polls are no batches.
		var answers []string
		for _, c := range calls {
			outcome := `"result":{"name":"token"}`
			if c.Params[0] == "unknown" {
				outcome = `"error":{"code":-32602,"message":"expected a valid token contract address"}`
			}
			answers = append(answers, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, c.ID, outcome))
		}
		w.Header().Set("Content-Type", "application/json")
		if len(answers) == 1 {
			fmt.Fprint(w, answers[0])
			return
		}
		fmt.Fprint(w, "["+strings.Join(answers, ",")+"]")
	}
	const yaml = "proxy: {cache_size: 1MiB}\nproviders: {api: {preset: alchemy-payg, upstream: UPSTREAM, jsonrpc: {chain: none}}}"
	onOneAndThreeNodes(t, provider, yaml, func(t *testing.T, b *clustertest.Bench) {
		for _, last := range []string{"unknown", "unknown", "0x3", "0x4"} {
			const call = `{"jsonrpc":"2.0","id":%d,"method":"alchemy_getTokenMetadata","params":[%q]}`
			a, err := b.Try("POST", b.URL(0)+"/api", fmt.Sprintf("["+call+","+call+","+call+"]", 7, "0x1", 8, "0x2", 9, last), "Content-Type", "application/json")
			rig.Must(t, err)
			var got []struct {
				ID     int
				Result any
			}
			if json.Unmarshal([]byte(a.Body), &got) != nil || len(got) != 3 || got[1].Result == nil || got[2].ID != 9 || (got[2].Result == nil) != (last == "unknown") {
				t.Errorf("%s: got %d %s", last, a.Status, a.Body)
			}
		}
	})
}

func TestRefusalOfAKeyOrAnAccountMovesTheRequestsOn(t *testing.T) {
	const keys = "accounts: {a: {keys: [{name: a, value_env: A}, {name: b, value_env: B}]}}"
	const accounts = "accounts: {a: {keys: [{value_env: A}]}, b: {keys: [{value_env: B}]}}"
	google := func(message string) string { return fmt.Sprintf(`{"error":{"message":%q}}`, message) }
	for i, c := range []struct {
		preset, layout string
		status         int
		refusal        string
	}{
		{"gemini", keys, 400, "[" + google("API key expired. Please renew the API key.") + "]"},
		{"gemini", keys, 400, "[" + google("Please pass a valid API key") + "]"},
		{"gemini", keys, 400, google("API Key not found. Please pass a valid API key.")},
		{"gemini", keys, 403, google("Your API key was reported as leaked. Please use another API key.")},
		{"gemini", keys, 403, google("Permission denied: Consumer 'api_key:value-of-A' has been suspended.")},
		{"gemini", accounts, 429, "[" + google("Your project has exceeded its monthly spending cap.") + "]"},
		{"openai", keys, 429, `{"error":{"type":"insufficient_quota","code":"api_key_spend_limit_exceeded"}}`},
		{"openai", accounts, 429, `{"error":{"type":"billing_not_active","code":"billing_not_active"}}`},
		{"openai-tier-1", accounts, 429, `{"error":{"type":"billing_not_active","code":"billing_not_active"}}`},
		{"anthropic", accounts, 429, `{"error":{"details":{"error_code":"contract_spend_limit_reached"}}}`},
		{"anthropic", accounts, 400, `{"error":{"details":{"error_code":"organization_on_hold"}}}`},
		{"anthropic-tier-1", accounts, 400, `{"error":{"details":{"error_code":"organization_on_hold"}}}`},
	} {
		t.Run(fmt.Sprint(c.preset, " ", i), func(t *testing.T) {
			var refused atomic.Int64
			provider := func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if !strings.Contains(fmt.Sprint(r.Header, r.URL), "value-of-A") {
					fmt.Fprint(w, `{"result":1}`)
					return
				}
				refused.Add(1)
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.refusal)
			}
			yaml := fmt.Sprintf("providers: {api: {preset: %s, upstream: UPSTREAM, %s}}", c.preset, c.layout)
			onOneAndThreeNodes(t, provider, yaml, func(t *testing.T, b *clustertest.Bench) {
				refused.Store(0)
				served := postInTurn(t, b, 8, "/api/v1beta/openai/chat/completions", `{"max_tokens":1}`)
				if served != 8 || refused.Load() != 1 {
					t.Errorf("%d of 8 are served, after %d refusals", served, refused.Load())
				}
			})
		})
	}
}

func TestSpentDayOfOneAPILeavesTheOthersOpen(t *testing.T) {
	const refusal = `{"status":"OVER_QUERY_LIMIT","error_message":"You have exceeded your daily request quota for this API."}`
	var attempts atomic.Int64
	provider := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasPrefix(r.URL.Path, "/place") {
			attempts.Add(1)
			fmt.Fprint(w, refusal)
			return
		}
		fmt.Fprint(w, `{"status":"OK"}`)
	}
	onOneAndThreeNodes(t, provider, "providers: {api: {preset: google-maps, upstream: UPSTREAM}}", func(t *testing.T, b *clustertest.Bench) {
		attempts.Store(0)
		began := time.Now()
		for i := range 8 {
			url := b.URL(i % len(b.Nodes))
			if place, geocode := b.Get(url+"/api/place/details/json"), b.Get(url+"/api/geocode/json"); place.Body != refusal || geocode.Status != http.StatusOK {
				t.Errorf("got %s and %d", place.Body, geocode.Status)
			}
		}
		if took := time.Since(began); attempts.Load() != 8 || took > time.Second {
			t.Errorf("8 requests took %d attempts and %v", attempts.Load(), took)
		}
	})
}
