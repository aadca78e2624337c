package commands

import (
	"cmp"
	"net/url"
	"strings"

	"apiproxy.internal/shared/config"
)

// probe is a cheap read that needs the key. It is no setting, so it is in no stored document.
type probe struct {
	vendor string // set by probeFor
	target string // at the vendor's host
	method string // of JSON-RPC, instead of a target
	header string // "Name: value"
	want   string // in a good response, where errors have status 200 too
	caveat string // why a good key may be rejected
	badKey string // in a response to which the caveat does not apply

	account string            // the target whose response states the account's limits
	limits  map[string]string // their paths in its JSON, by window
}

// probes are by vendor.
var probes = map[string]probe{
	"alchemy":       {method: "eth_blockNumber"},
	"anthropic":     {target: "/v1/models", header: "anthropic-version: 2023-06-01"},
	"cloudflare":    {target: "/client/v4/user/tokens/verify", want: `"active"`, caveat: "an account-owned token requires --path /accounts/ID/tokens/verify"},
	"coingecko":     {target: "/api/v3/simple/price?ids=bitcoin&vs_currencies=usd", account: "/api/v3/key", limits: map[string]string{"minute": "rate_limit_request_per_minute", "month": "monthly_call_credit"}},
	"coinmarketcap": {target: "/v1/key/info", account: "/v1/key/info", limits: map[string]string{"minute": "data.plan.rate_limit_minute", "month": "data.plan.credit_limit_monthly"}},
	"etherscan":     {target: "/v2/api?chainid=1&module=getapilimit&action=getapilimit", want: `"OK"`},
	"gemini":        {target: "/v1beta/models"},
	"github":        {target: "/rate_limit"},
	"google-maps":   {target: "/maps/api/geocode/json?address=Paris", want: `"OK"`, caveat: "a key without the Geocoding API requires another --path", badKey: "key is invalid"},
	"helius":        {method: "getSlot"},
	"infura":        {method: "eth_blockNumber"},
	"moralis":       {target: "/api/v2.2/web3/version"},
	"openai":        {target: "/v1/models", caveat: "a restricted key that may not list models requires another --path", badKey: "invalid_api_key"},
	"quicknode":     {method: "eth_blockNumber"},
	"stripe":        {target: "/v1/balance"},
	"zerion":        {target: "/v1/wallets/0x42b9df65b219b3dd36ff330a4dd8f327a6ada990/portfolio"},
}

// probeFor finds a provider's vendor by upstream, plan or name, since published documents do not
// name presets. The target is relative to the upstream.
func probeFor(name string, p *config.Provider) (probe, bool) {
	var byUpstream string
	base := map[string]string{} // of a vendor's upstream
	for _, preset := range config.Catalog() {
		known, _ := presetOf(preset) // a test reads them all
		if known.Upstream == p.Upstream {
			byUpstream = preset
		}
		if u, err := url.Parse(known.Upstream); err == nil {
			base[vendorOf(preset)] = u.Path
		}
	}
	for _, hint := range []string{byUpstream, p.Plan, name} {
		if found, ok := probes[vendorOf(hint)]; ok {
			network := networkOf(vendorOf(hint), name, p.Upstream)
			if found.method == "eth_blockNumber" && network.word != "" {
				found = network.probe
			}
			var own string
			if u, err := url.Parse(p.Upstream); err == nil && strings.HasPrefix(found.target, u.Path) {
				own = u.Path
			} else {
				own = base[vendorOf(hint)] // a mirror stands for the whole upstream
			}
			found.vendor = vendorOf(hint)
			found.target, found.account = strings.TrimPrefix(found.target, own), strings.TrimPrefix(found.account, own)
			if p.Auth.Header == "x-cg-demo-api-key" { // only CoinGecko's paid host has it
				found.account = ""
			}
			return found, true
		}
	}
	return probe{method: "eth_blockNumber"}, p.JSONRPC != nil && p.JSONRPC.Chain == config.ChainEVM
}

// request is the method and the body.
func (p probe) request(body string) (string, string) {
	if p.method != "" {
		body = cmp.Or(body, `{"jsonrpc":"2.0","id":1,"method":"`+p.method+`","params":[]}`)
	}
	if body != "" {
		return "POST", body
	}
	return "GET", ""
}
