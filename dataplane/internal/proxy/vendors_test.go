package proxy

import (
	"fmt"
	"strings"
	"testing"
)

const alchemyAccount = "alchemy-payg, accounts: {a: {keys: [{value_env: KEY_A}]}}"

// The paths are those of Alchemy's OpenAPI and OpenRPC descriptions.
func TestAlchemyPaths(t *testing.T) {
	const (
		addresses = `{"addresses":[{"address":"0x1","networks":["eth-mainnet"]}]}`
		call      = `{"jsonrpc":"2.0","id":1,"method":"starknet_blockNumber","params":[]}`
	)
	b := newCachedBench(t, withPreset(t, alchemyAccount))
	b.answer(says(200, "Content-Type: application/json", `{"jsonrpc":"2.0","id":1,"result":1}`))
	for _, row := range [][3]string{
		{"/prices/v1/tokens/by-symbol?symbols=ETH", "", "GET /prices/v1/secret-a/tokens/by-symbol?symbols=ETH"},
		{"/prices/v1/tokens/by-address", addresses, "POST /prices/v1/secret-a/tokens/by-address"},
		{"/data/v1/assets/tokens/by-address", addresses, "POST /data/v1/secret-a/assets/tokens/by-address"},
		{"/starknet/version/rpc/v0_8", call, "POST /starknet/version/rpc/v0_8/secret-a"},
		{"/starknet/version/rpc/v0_10", call, "POST /starknet/version/rpc/v0_10/secret-a"},
		{"/starknet/version/rpc/", call, "POST /v2/secret-a/starknet/version/rpc/"},
	} {
		raw := postTo(row[0], row[1])
		if row[1] == "" {
			raw = request("GET /api" + row[0])
		}
		response, body := b.do(raw)
		if response.StatusCode != 200 {
			t.Fatalf("%s: %d %s", row[0], response.StatusCode, body)
		}
		if got := *b.last.Load(); !strings.HasPrefix(got, row[2]+" ") || !strings.HasSuffix(got, row[1]) {
			t.Errorf("%s: %s", row[0], got)
		}
	}
}

func TestAlchemyTakesBatchesOfAThousand(t *testing.T) {
	for size, want := range map[int]int{101: 200, 1000: 200, 1001: 413} {
		b := newCachedBench(t, withPreset(t, alchemyAccount))
		var calls, results []string
		for id := range size {
			calls = append(calls, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_getTransactionCount","params":["0x%040x","latest"]}`, id, id))
			results = append(results, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"0x1"}`, id))
		}
		b.answer(says(200, "Content-Type: application/json", "["+strings.Join(results, ",")+"]"))
		status, body := b.post(postTo("/", "["+strings.Join(calls, ",")+"]"))
		if status != want || (want == 200 && strings.Count(body, "result") != size) {
			t.Errorf("%d calls: %d %.200s", size, status, body)
		}
	}
}

func TestZerionSwapQuotesAreNotCached(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "zerion"))
	for _, path := range []string{"/v1/swap/quotes/?from=0x1", "/v1/swap/quotes?from=0x1", "/v1/swap/offers/?from=0x1"} {
		for nonce := range 2 {
			quote := fmt.Sprintf(`{"data":[{"attributes":{"transaction_swap":{"evm":{"nonce":%d}}}}]}`, nonce)
			b.answer(says(200, "", quote))
			if _, body := b.get("/api" + path); body != quote {
				t.Errorf("%s: %s, want %s", path, body, quote)
			}
		}
	}
}

// The month has 15,000 credits, so the second expensive call uses it up.
func TestCoinMarketCapChargesItsStatedPrice(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "coinmarketcap-basic, max_wait: 0s"))
	b.answer(says(200, "Content-Type: application/json", `{"status":{"error_code":0,"credit_count":7500},"data":[]}`))
	for i, row := range []struct{ start, status, asked int }{{1, 200, 1}, {1, 200, 1}, {2, 200, 2}, {3, 429, 2}} {
		response, body := b.get(fmt.Sprint("/api/v1/cryptocurrency/listings/latest?start=", row.start))
		b.proxyIdle()
		if response.StatusCode != row.status || b.asked.Load() != int64(row.asked) {
			t.Errorf("request %d: status %d after %d at the provider, want %+v: %s", i, response.StatusCode, b.asked.Load(), row, body)
		}
	}
}
