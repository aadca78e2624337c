package fakeprovider

import (
	_ "embed"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/shared/config"
)

//go:embed tiers.yaml
var tierPlans string

var tierNames = []string{"zerion-developer", "zerion-demo", "coingecko-demo", "coingecko-basic", "alchemy-free", "etherscan-free"}

// Subscribe is Enforce with the providers' own published tiers, one for each provider at most:
// zerion-developer, zerion-demo, coingecko-demo, coingecko-basic, alchemy-free, etherscan-free.
// Those providers then also send their CDN's headers and have the endpoints and errors of serveTier.
//
// Zerion does not say how it counts a second. Its tiers use a fixed window, or a token bucket if they
// are named as in zerion-demo:bucket.
func (s *Server) Subscribe(refuse bool, tiers ...string) error {
	lines, keys := []string{tierPlans}, map[string]string{}
	var chosen [numProviders]string
	for _, tier := range tiers {
		if plain, isBucket := strings.CutSuffix(tier, ":bucket"); isBucket && strings.HasPrefix(tier, "zerion-") {
			tier, lines[0] = plain, strings.ReplaceAll(tierPlans, "per: 1s, shape: period", "per: 1s, shape: bucket")
		}
		name, level, _ := strings.Cut(tier, "-")
		p, _ := ParseProvider(name)
		if !slices.Contains(tierNames, tier) || chosen[p] != "" {
			return fmt.Errorf("tier %q: choose one for each provider of %s", tier, strings.Join(tierNames, ", "))
		}
		variable, protocol := strings.ToUpper(name), "http"
		if p == Alchemy {
			protocol = "jsonrpc"
		}
		chosen[p], keys[variable] = level, s.credentials.Load().keys[p][0]
		lines = append(lines, fmt.Sprintf(`  %s: {prefix: /%[1]s/, upstream: "http://127.0.0.1", protocol: %s, plan: fake-%s, auth: {type: basic, username_env: %s}}`,
			name, protocol, tier, variable))
	}
	doc, _, err := config.Parse([]byte(strings.Join(lines, "\n")))
	if err != nil {
		return fmt.Errorf("tiers: %w", err)
	}
	if err := s.Enforce(doc, func(name string) (string, bool) { return keys[name], true }, refuse); err != nil {
		return err
	}
	next := *s.accounts.Load()
	next.tiers = chosen
	s.accounts.Store(&next)
	return nil
}

// tierHeaders sets what every response of a subscribed provider has.
func tierHeaders(h http.Header, p Provider, tier string) {
	if tier == "" || p == Alchemy {
		return
	}
	if p == Etherscan {
		h.Set("Cache-Control", "private")
		return
	}
	h.Set("Server", "cloudflare")
	h.Set("Set-Cookie", "__cf_bm=bot; path=/; HttpOnly; Secure; SameSite=None")
	if p == Zerion {
		h.Set("Ratelimit-Org-Tier", tier)
	}
}

// chargeThrottled takes one request of the day for one that Zerion throttles on a demo key, as
// its users report.
func chargeThrottled(a *answer, p Provider, full spent) {
	if p != Zerion || a.tier != "demo" || full.long {
		return
	}
	var costs meter.Costs
	costs[slices.Index(a.bill.tariff.windows, "day")] = config.Unit
	if _, refused := a.bill.meter.Take(a.now(), 0, a.bill.key, costs, true); refused < 0 {
		a.bill.items[0].charged = costs
	}
}

// serveTier reports whether it has written the response of a subscribed provider.
func serveTier(a *answer, r *http.Request, t target, tier string) bool {
	switch {
	case tier == "":
		return false
	case t.provider == CoinGecko:
		return serveCoinGecko(a, r, tier)
	case t.provider == Alchemy && t.path == "/nft/v3/getNFTsForOwner" && strings.Contains(t.recorded, "/nft/v3/"+masked):
		writeJSON(a, http.StatusOK, object{"ownedNfts": []object{}, "totalCount": 0, "pageKey": nil})
	case t.provider == Zerion && strings.HasPrefix(t.path, "/v1/wallets/new"):
		a.Header().Set("Retry-After", "10")
		fail(a, Zerion, http.StatusServiceUnavailable, "The wallet is being prepared")
	case t.provider == Zerion && strings.HasSuffix(t.path, "/transactions/"):
		writeJSON(a, http.StatusOK, transactions(r))
	default:
		return false
	}
	return true
}

// transactions is one of three pages.
func transactions(r *http.Request) object {
	page, _ := strconv.Atoi(r.URL.Query().Get("page[after]"))
	links := object{"self": "http://" + r.Host + r.URL.RequestURI()}
	if page < 2 {
		links["next"] = "http://" + r.Host + r.URL.Path + "?" + url.Values{"currency": {"usd"}, "page[after]": {strconv.Itoa(page + 1)}}.Encode()
	}
	return object{"links": links, "data": []object{{"type": "transactions", "id": strconv.Itoa(page)}}}
}

// serveCoinGecko refuses what the tier lacks. Each error has its code in another place.
func serveCoinGecko(a *answer, r *http.Request, tier string) bool {
	now, demo, proHeader := time.Now().UTC().Format("2006-01-02T15:04:05.000-07:00"), tier == "demo", r.Header[coinGeckoHeader] != nil
	wrongHost := func(code int, key, from, to string) {
		writeJSON(a, http.StatusBadRequest, object{"timestamp": now, "error_code": code, "status": object{
			"error_message": fmt.Sprintf("If you are using %s API key, please change your root URL from %s to %s", key, from, to),
		}})
	}
	const demoHost, proHost = "api.coingecko.com", "pro-api.coingecko.com"
	switch {
	case r.Host == demoHost && (proHeader || !demo), !demo && !proHeader:
		wrongHost(10010, "Pro", demoHost, proHost)
	case demo && (r.Host == proHost || proHeader):
		wrongHost(10011, "Demo", proHost, demoHost)
	case demo && r.URL.Query().Get("days") == "max":
		writeJSON(a, http.StatusUnauthorized, object{"error": object{"status": object{
			"timestamp": now, "error_code": 10012, "error_message": "Your request exceeds the allowed time range.",
		}}})
	default:
		a.Header().Set("Cache-Control", "max-age=30, public, must-revalidate, s-maxage=60")
		return false
	}
	return true
}

// tierResults are the results of further methods, which only a subscribed Alchemy has.
var tierResults = map[string]any{
	"eth_call":                              "0x",
	"eth_getLogs":                           []object{},
	"eth_getBlockReceipts":                  []object{},
	"eth_sendRawTransaction":                "0x" + strings.Repeat("ab", 32),
	"eth_estimateUserOperationGas":          object{"callGasLimit": "0x5208"},
	"alchemy_getAssetTransfers":             object{"transfers": []object{}},
	"alchemy_getTokenBalances":              object{"tokenBalances": []object{}},
	"alchemy_getTokenMetadata":              object{"name": "Token", "symbol": "TOK", "decimals": 18, "logo": nil},
	"alchemy_requestGasAndPaymasterAndData": object{"paymasterAndData": "0x"},
}
