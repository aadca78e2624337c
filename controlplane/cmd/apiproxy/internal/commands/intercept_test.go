package commands

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/cmd/apiproxy/internal/intercept"
	"apiproxy.internal/shared/config"
)

func TestInterceptedURLs(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, strings.TrimSpace(r.RequestURI+" "+r.Header.Get("X-Proxy-Token")))
	}))
	defer node.Close()
	a := &app{Err: io.Discard, Lookup: func(string) (string, bool) { return "", false }}
	options, err := a.interceptOptions([]string{
		"coingecko", "alchemy", "infura", "etherscan", "coinmarketcap", "base=https://base-mainnet.g.alchemy.com/v2/KEY",
		"quicknode=https://a.base.quiknode.pro", "other=https://rpc.example.com/eth/{key}",
	}, interceptFlags{proxy: node.URL}, nil)
	if err != nil {
		t.Fatal(err)
	}
	forwarder := intercept.NewForwarder(options)
	const alchemy = "eth-mainnet.g.alchemy.com"
	for target, want := range map[string]string{
		"api.coingecko.com/api/v3/a%2Fb?x=1;2&x_cg_demo_api_key=KEY": "/coingecko/api/v3/a%2Fb?x=1;2",
		"PRO-API.coingecko.com.:443/coingecko/api/v3/ping":           "/coingecko/api/v3/ping",
		"api.coingecko.com/health":                                   "/coingecko/health",
		"pro-api.coinmarketcap.com/v1?CMC_PRO_API_KEY=KEY":           "/coinmarketcap/v1",
		"api.etherscan.io/v2/api?apikey=apxc_abc&module=x":           "/etherscan?module=x apxc_abc",
		alchemy + "/v2/KEY":                                          "/alchemy",
		alchemy + "/v2/apxc_abc":                                     "/alchemy apxc_abc",
		alchemy + "/v2":                                              "/alchemy",
		alchemy + "/nft/v3/KEY/getNFTsForOwner":                      "/alchemy/nft/v3/getNFTsForOwner",
		alchemy + "/nft/v3/getNFTsForOwner":                          "/alchemy/nft/v3/getNFTsForOwner",
		alchemy + "/prices/v1/KEY/tokens/by-symbol":                  "/alchemy/prices/v1/tokens/by-symbol",
		alchemy + "/prices/v1/tokens/by-symbol":                      "/alchemy/prices/v1/tokens/by-symbol",
		alchemy + "/data/v1/transfers/by-address":                    "/alchemy/data/v1/transfers/by-address",
		alchemy + "/data/v1/KEY/transfers/by-address":                "/alchemy/data/v1/transfers/by-address",
		alchemy + "/starknet/version/rpc/v0_8/KEY":                   "/alchemy/starknet/version/rpc/v0_8",
		"base-mainnet.g.alchemy.com/v2/KEY":                          "/base",
		"mainnet.infura.io/ws/v3/KEY":                                "/infura",
		"a.base.quiknode.pro/KEY/":                                   "/quicknode/",
		"rpc.example.com/eth/KEY":                                    "/other",
		"127.0.0.1/health":                                           "",
		alchemy + "/v2//KEY":                                         "421",
		alchemy + "/v9/KEY":                                          "421",
		"api.coingecko.com/%2e%2e%2Fstatus":                          "421",
		"example.com/coingecko/":                                     "421",
	} {
		response := httptest.NewRecorder()
		forwarder.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "https://"+target, nil))
		got := response.Body.String()
		if response.Code != 200 {
			got = strconv.Itoa(response.Code)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}

func TestEveryVendorCanBeIntercepted(t *testing.T) {
	for _, preset := range config.Catalog() {
		if err := addRoutes(new(intercept.Routes), vendorOf(preset)); (err != nil) != (vendorOf(preset) == "quicknode") {
			t.Errorf("%s: %v", preset, err)
		}
	}
}

func TestInterceptNamesTheRemedy(t *testing.T) {
	for arguments, want := range map[string]string{
		"SECRET":                                "or one of alchemy",
		"quicknode":                             "write quicknode=https://HOST",
		"https://example.com/SECRET":            "write PROVIDER or",
		"a=http://example.com/SECRET":           "must have the form https://",
		"a=https://*.example.com":               "must have the form https://",
		"a=https://127.0.0.1":                   "with a name",
		"coingecko a=https://api.coingecko.com": "name only one",
		"zerion --proxy http://a:SECRET@node":   "use --proxy http://HOST:PORT",
		"zerion --proxy https://api.zerion.io":  "the address of a node",
		"zerion --caller-token-file SECRET":     "cannot read the file",
		"zerion --listen 443":                   "set --listen",
	} {
		var output strings.Builder
		process := Process{Out: &output, Err: &output, Lookup: func(string) (string, bool) { return "", false }}
		code := Run(t.Context(), process, strings.Fields("intercept "+arguments))
		if got := output.String(); code == Done || !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: exit code %d and %q, want %q", arguments, code, got, want)
		}
	}
}

func TestInterceptStepsCoverJavaAndPHP(t *testing.T) {
	var output strings.Builder
	a := &app{Out: &output}
	a.printInterceptSteps(intercept.Options{Routes: new(intercept.Routes)}, netip.MustParseAddrPort("127.0.0.1:443"), "/trust", false)
	for _, want := range []string{"JAVA_TOOL_OPTIONS=-Djavax.net.ssl.trustStore=/trust/ca.jks\n", "PHP's curl and wget, mount ca.pem over"} {
		if !strings.Contains(output.String(), want) {
			t.Errorf("no %q in %s", want, output.String())
		}
	}
}
