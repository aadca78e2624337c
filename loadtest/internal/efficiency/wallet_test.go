package efficiency

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
)

func coinPrices(ids, currency string) string {
	return priceTarget(coinRoute, strings.Fields(ids), currency)
}

func TestWalletIdeal(t *testing.T) {
	var requests []walletRequest
	for _, step := range []struct {
		second  time.Duration
		target  string
		credits int
	}{
		{0, coinPrices("coin-1 coin-2", "usd"), 1},
		{10, coinPrices("coin-2", "usd"), 1},
		{20, coinPrices("coin-2", "eur"), 2},
		{30, coinPrices("coin-3", "usd"), 3},
		{89, coinPrices("coin-1 coin-3", "usd"), 3},
		{90, coinPrices("coin-1", "usd"), 4},
		{91, market.CoinsPath + "list", 5},
		{900, market.CoinsPath + "list", 5},
	} {
		requests = append(requests, walletRequest{step.second * time.Second, step.target})
		if got := idealCredits(market.Demo, requests); got != step.credits {
			t.Errorf("second %d: %d credits, want %d", step.second, got, step.credits)
		}
	}
}

func TestWalletJudgesResponses(t *testing.T) {
	now := time.Unix(1e9, 0)
	wanted := coinPrices("coin-1 coin-2", "usd")
	for name, row := range map[string]struct {
		served string
		ages   map[string]int64
		right  bool
	}{
		"assembled":        {wanted, map[string]int64{"coin-1": 59}, true},
		"outdated":         {wanted, map[string]int64{"coin-1": 63}, false},
		"missing item":     {coinPrices("coin-1", "usd"), nil, false},
		"added item":       {coinPrices("coin-1 coin-2 coin-3", "usd"), nil, false},
		"another currency": {coinPrices("coin-1 coin-2", "eur"), nil, false},
	} {
		q, _ := market.Parse(row.served)
		body, _ := json.Marshal(q.Items(func(id string) int64 { return now.Unix() - row.ages[id] }))
		if err := checkItems(market.Demo, wanted, now, body); (err == nil) != row.right {
			t.Errorf("%s: %v", name, err)
		}
	}
}
