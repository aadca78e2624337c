package metering

import (
	"maps"
	"testing"

	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/shared/config"
)

func TestPathShapes(t *testing.T) {
	for path, want := range map[string]string{
		"":                                      "/",
		"/api/v3/simple/price":                  "/api/v3/simple/price",
		"/api/v3/coins/bitcoin/market_chart":    "/api/v3/coins/bitcoin/*",
		"/v1/wallets/0x42b9df65b219/portfolio/": "/v1/wallets/*/portfolio",
		"/v1/wallets/0x42b9/positions/7/more":   "/v1/wallets/*/positions/*",
		"//users/ann@example.com":               "/users/*",
		"/v1beta/abcdefghijklmnopqrstuvwxyz":    "/v1beta/*",
		"/<script>/%20":                         "/*/*",
	} {
		if got := string(appendPathShape(nil, []byte(path))); got != want {
			t.Errorf("%q becomes %q, want %q", path, got, want)
		}
	}
}

func TestOnlyWhatACatchAllRuleHasPricedIsNamed(t *testing.T) {
	plan := &config.Plan{
		Windows: map[string]config.PlanWindow{"month": {}},
		Costs:   []config.Cost{{RPC: "eth_call", Cost: 26_000}, {Path: "/named", Cost: 5000}, {Path: "*", Cost: 20_000}},
	}
	tariff := &Tariff{Prices: price.Compile(plan)}
	const batch = `[{"method":"eth_call"},{"method":"web3_sha3"},{"method":"eth_getCode"},{"method":"web3_sha3"},{"method":"<b>"}]`
	for _, row := range []struct {
		request Request
		want    map[string]config.Units
	}{
		{Request{Path: []byte("/named")}, map[string]config.Units{}},
		{Request{Path: []byte("/v1/other/12")}, map[string]config.Units{"/v1/other/*": 20_000}},
		{Request{Calls: true, Body: []byte(batch)}, map[string]config.Units{"web3_sha3": 40_000, "eth_getCode": 20_000}},
	} {
		var m Meter
		m.Estimate(tariff, &row.request)
		m.Estimate(tariff, &row.request) // Each account prices it again.
		got := map[string]config.Units{}
		m.Methods(m.Price[0], func(name []byte, _ int, part config.Units) { got[string(name)] += part })
		if !maps.Equal(got, row.want) {
			t.Errorf("%s%s: %v, want %v", row.request.Path, row.request.Body, got, row.want)
		}
	}
}
