package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// documented is a request as its vendor documents it. "#" stands for the id of a wallet, coin or model.
type documented struct {
	presets string
	url     string // "*" stands for the key.
	body    string
	headers []string           // of the response
	result  string             // It is empty for JSON-RPC.
	merged  bool               // The manual says that equal requests are sent once.
	price   float64            // in the unit of the longest window
	prices  map[string]float64 // of the JSON-RPC methods that have another price
}

const (
	botCookie   = "Set-Cookie: __cf_bm=bot; path=/; HttpOnly; Secure; SameSite=None"
	balanceCall = `{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["0x000000000000000000000000000000000000#","latest"]}`
	chatRequest = `{"model":"m-#","max_tokens":50,"messages":[{"role":"user","content":"Hi"}]}`
)

var (
	coinGeckoHeaders = []string{"Cache-Control: max-age=30, public, must-revalidate, s-maxage=60", botCookie}
	openAIHeaders    = []string{"X-Ratelimit-Limit-Requests: 500", "X-Ratelimit-Remaining-Requests: 499", botCookie}
	anthropicHeaders = []string{"Anthropic-Ratelimit-Requests-Limit: 1000", "Anthropic-Ratelimit-Requests-Remaining: 999"}
)

var documentedRequests = []documented{
	{
		presets: "alchemy-free alchemy-payg", url: "https://eth-mainnet.g.alchemy.com/v2/*", body: balanceCall,
		merged: true, price: 20, prices: map[string]float64{"eth_chainId": 0, "eth_blockNumber": 10},
	},
	{presets: "alchemy", url: "https://eth-mainnet.g.alchemy.com/v2/*", body: balanceCall, merged: true},
	{
		presets: "infura-core", url: "https://mainnet.infura.io/v3/*", body: balanceCall,
		merged: true, price: 80, prices: map[string]float64{"eth_chainId": 5},
	},
	{presets: "quicknode", url: "https://your-endpoint.quiknode.pro/*", body: balanceCall, merged: true, price: 20},
	{presets: "helius-free", url: "https://mainnet.helius-rpc.com/", body: call("getAsset", "#"), price: 10},
	{
		presets: "coingecko coingecko-pro coingecko-basic coingecko-analyst coingecko-lite coingecko-pro-5m",
		url:     "https://pro-api.coingecko.com/api/v3/coins/#", headers: coinGeckoHeaders, result: `{"id":"coin"}`, merged: true, price: 1,
	},
	{
		presets: "coingecko-demo", url: "https://api.coingecko.com/api/v3/coins/#",
		headers: coinGeckoHeaders, result: `{"id":"coin"}`, merged: true, price: 1,
	},
	{
		presets: "zerion zerion-demo zerion-developer zerion-builder zerion-startup", url: "https://api.zerion.io/v1/wallets/0x#/portfolio",
		headers: []string{botCookie}, result: `{"data":{}}`, merged: true, price: 1,
	},
	{
		presets: "etherscan-free", url: "https://api.etherscan.io/v2/api?chainid=1&module=account&action=txlist&address=0x#",
		headers: []string{"Cache-Control: private"}, result: `{"status":"1","message":"OK","result":[]}`, merged: true, price: 1,
	},
	{
		presets: "moralis-free", url: "https://deep-index.moralis.io/api/v2.2/wallets/0x#/net-worth?chains=eth&chains=base",
		headers: []string{"X-Request-Weight: 500"}, result: `{"chains":[]}`, merged: true, price: 500,
	},
	{
		presets: "coinmarketcap-basic", url: "https://pro-api.coinmarketcap.com/v2/cryptocurrency/quotes/latest?id=#&convert=USD,EUR",
		headers: []string{"Cache-Control: no-cache"}, result: `{"status":{"error_code":0,"credit_count":2},"data":{}}`, merged: true, price: 2,
	},
	{
		presets: "google-maps", url: "https://maps.googleapis.com/maps/api/geocode/json?address=#",
		result: `{"results":[],"status":"OK"}`, merged: true, price: 1,
	},
	{
		presets: "github-token", url: "https://api.github.com/repos/ann/#",
		headers: []string{"Cache-Control: private, max-age=60, s-maxage=60", "Vary: Accept, Authorization"}, result: `{"id":1}`, price: 1,
	},
	{
		presets: "cloudflare-api", url: "https://api.cloudflare.com/client/v4/zones/#/dns_records",
		headers: []string{`Ratelimit: "list_zones";r=50;t=30`}, result: `{"success":true}`, price: 1,
	},
	{
		presets: "stripe-live", url: "https://api.stripe.com/v1/customers/cus_#",
		headers: []string{"Cache-Control: no-cache, no-store"}, result: `{"object":"customer"}`,
	},
	{
		presets: "openai", url: "https://api.openai.com/v1/chat/completions", body: chatRequest,
		headers: openAIHeaders, result: `{"usage":{"prompt_tokens":9,"completion_tokens":12,"total_tokens":21}}`, price: 21,
	},
	{presets: "openai-tier-1", url: "https://api.openai.com/v1/chat/completions", body: chatRequest, headers: openAIHeaders, result: "{}", price: 1},
	{
		presets: "anthropic", url: "https://api.anthropic.com/v1/messages", body: chatRequest,
		headers: anthropicHeaders, result: `{"usage":{"input_tokens":9,"cache_read_input_tokens":100,"output_tokens":12}}`, price: 121,
	},
	{presets: "anthropic-tier-1", url: "https://api.anthropic.com/v1/messages", body: chatRequest, headers: anthropicHeaders, result: "{}", price: 1},
	{
		presets: "gemini", url: "https://generativelanguage.googleapis.com/v1beta/models/m-#:generateContent", body: `{"contents":[]}`,
		result: `{"usageMetadata":{"promptTokenCount":9,"candidatesTokenCount":12,"thoughtsTokenCount":30,"totalTokenCount":51}}`, price: 51,
	},
}

// The ids of the requests. The vendor fails every request for brokenID.
const (
	firstID  = "aaa1"
	secondID = "aaa2"
	brokenID = "bad0"
)

// fakeVendor serves one documented request, and keeps the bill.
type fakeVendor struct {
	documented
	address *url.URL
	bill    float64
}

func (f *fakeVendor) respond(w http.ResponseWriter, r *http.Request, body string) {
	isKnown, _ := path.Match(strings.ReplaceAll(f.address.Path, firstID, "*"), r.URL.Path)
	for name := range f.address.Query() {
		isKnown = isKnown && r.URL.Query().Has(name)
	}
	switch {
	case !isKnown:
		reply(w, http.StatusNotFound, "{}")
	case strings.Contains(r.RequestURI+body, brokenID):
		reply(w, http.StatusInternalServerError, "{}")
	case f.result == "":
		reply(w, http.StatusOK, f.serveCall(body))
	default:
		f.bill += f.price
		reply(w, http.StatusOK, f.result, f.headers...)
	}
}

func (f *fakeVendor) serveCall(body string) string {
	var c struct {
		ID     json.RawMessage
		Method string
	}
	json.Unmarshal([]byte(body), &c)
	price, isSpecial := f.prices[c.Method]
	if !isSpecial {
		price = f.price
	}
	f.bill += price
	result := `"0x1"`
	if c.Method == "eth_getBlockByNumber" {
		result = fmt.Sprintf(`{"number":"0x1","hash":"0x%064x","parentHash":"0x%064x","timestamp":"0x%x"}`, 1, 0, time.Now().Unix())
	}
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, c.ID, result)
}

// request follows the guide: the proxy replaces the host, and a key in the path is left out.
func (f *fakeVendor) request(id string) (target, body string) {
	if !strings.Contains(f.url, "*") {
		target = strings.ReplaceAll(f.address.RequestURI(), firstID, id)
	}
	return target, strings.ReplaceAll(f.body, "#", id)
}

func TestEveryPreset(t *testing.T) {
	for _, preset := range config.Catalog() {
		i := slices.IndexFunc(documentedRequests, func(d documented) bool { return slices.Contains(strings.Fields(d.presets), preset) })
		if i < 0 {
			t.Errorf("%s has no row: add a request from its vendor's documents", preset)
			continue
		}
		e2e.RunVirtual(t, preset, func(t *testing.T) { checkPreset(t, preset, documentedRequests[i]) })
	}
}

func checkPreset(t *testing.T, preset string, row documented) {
	address, err := url.Parse(strings.ReplaceAll(row.url, "#", firstID))
	rig.Must(t, err)
	if got := upstreamOf(t, preset).Host; got != address.Host {
		t.Errorf("the host is %s, want %s", got, address.Host)
	}
	fake := &fakeVendor{documented: row, address: address}
	v := startVendor(t, preset, fake.respond)

	const equal = 4
	e2e.Together(equal, func(int) {
		if got := v.send(fake.request(firstID)); got.Status != http.StatusOK {
			t.Errorf("the documented request gets %d %s", got.Status, got.Body)
		}
	})
	want := equal
	if row.merged {
		want = 1
	}
	if got := v.received(firstID); got != want {
		t.Errorf("%d of %d equal requests were sent, want %d", got, equal, want)
	}

	// Stripe has only a rate, which keeps no total.
	if len(v.Nodes[0].Status().Providers["api"].Accounts) > 0 && row.price > 0 {
		counted := v.counted()
		v.mu.Lock()
		if counted != fake.bill {
			t.Errorf("the count is %v, and the bill %v", counted, fake.bill)
		}
		v.mu.Unlock()
	}

	for range 6 {
		v.send(fake.request(brokenID))
		time.Sleep(1200 * time.Millisecond) // virtual
	}
	if got := v.send(fake.request(secondID)); got.Status != http.StatusOK || v.received(brokenID) == 0 {
		t.Errorf("after %d bad requests, another gets %d %s", v.received(brokenID), got.Status, got.Body)
	}
}
