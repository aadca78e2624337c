package efficiency

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
)

// The wallet's traffic is an assumption.
const (
	walletLength  = 165 * time.Second // almost three lifetimes of a price on the Demo plan
	walletUsers   = 500
	listedCoins   = 2000
	coinSkew      = 1.2 // the Zipf exponent of their popularity
	maxHoldings   = 11
	euroShare     = 0.15
	contractShare = 0.1 // of users, whose holdings are named by address
	checksumShare = 0.5 // of those, who write them with capital letters
	unpricedShare = 0.5 // of users, who hold a token without a price
	singlyShare   = 0.1 // of users, whose page requests each price by itself
	meanVisit     = 3 * time.Minute
	screenRefresh = 30 * time.Second
	tickerRefresh = time.Minute
)

type walletRequest struct {
	at     time.Duration
	target string
}

type walletUser struct {
	currency string
	favorite string   // the coin whose chart the user opens
	prices   []string // the targets for the prices of all holdings
}

// walletMix collects the requests of one run.
type walletMix struct {
	random   *rand.Rand
	requests []walletRequest
}

// walletRequests are those of one ticker and of so many users online on average, in order of time.
func walletRequests(seed uint64, online int) []walletRequest {
	m := walletMix{random: rand.New(rand.NewPCG(seed, uint64(online)))} //nolint:gosec // A seed repeats the mix.
	users := make([]walletUser, walletUsers)
	for i := range users {
		users[i] = m.newUser()
	}
	// Visits begin long before the run, so that it starts with the usual number of users.
	for at := -5 * meanVisit; at < walletLength; at += m.exponential(meanVisit / time.Duration(online)) {
		m.visit(users[m.random.IntN(len(users))], at)
	}
	top := []string{market.Coin(0), market.Coin(1), market.Coin(2)}
	m.poll([]string{priceTarget(coinRoute, top, "usd")}, m.uniform(tickerRefresh), walletLength, tickerRefresh)
	slices.SortFunc(m.requests, func(a, b walletRequest) int { return cmp.Compare(a.at, b.at) })
	return m.requests
}

const (
	coinRoute     = market.PricePath + "?ids="
	contractRoute = market.TokenPricePath + "ethereum?contract_addresses="
)

func priceTarget(route string, ids []string, currency string) string {
	return route + strings.Join(ids, ",") + "&vs_currencies=" + currency + "&include_last_updated_at=true"
}

func (m *walletMix) newUser() walletUser {
	popularity := rand.NewZipf(m.random, coinSkew, 1, listedCoins-1)
	user := walletUser{currency: "usd", favorite: market.Coin(int(popularity.Uint64()))}
	if m.random.Float64() < euroShare {
		user.currency = "eur"
	}
	route, name := coinRoute, market.Coin
	if m.random.Float64() < contractShare {
		route, name = contractRoute, market.Contract
	}
	var holdings []string
	for range 1 + m.random.IntN(maxHoldings) {
		if id := name(int(popularity.Uint64())); !slices.Contains(holdings, id) {
			holdings = append(holdings, id)
		}
	}
	if m.random.Float64() < unpricedShare {
		holdings = append(holdings, market.Unlisted(holdings[0], m.random.IntN(walletUsers)))
	}
	if route == contractRoute && m.random.Float64() < checksumShare {
		for i, address := range holdings {
			holdings[i] = "0x" + strings.ToUpper(address[2:])
		}
	}
	perRequest := len(holdings)
	if m.random.Float64() < singlyShare {
		perRequest = 1
	}
	for ids := range slices.Chunk(holdings, perRequest) {
		user.prices = append(user.prices, priceTarget(route, ids, user.currency))
	}
	return user
}

func (m *walletMix) visit(user walletUser, start time.Duration) {
	length := m.exponential(meanVisit)
	m.poll(user.prices, start, start+length, screenRefresh)
	mayOpen := func(chance float64, page string) {
		if m.random.Float64() < chance {
			m.add(start+m.uniform(length), market.CoinsPath+page)
		}
	}
	days := []int{1, 1, 7, 30}[m.random.IntN(4)]
	mayOpen(0.5, fmt.Sprintf("%s/market_chart?vs_currency=%s&days=%d", user.favorite, user.currency, days))
	mayOpen(0.3, "markets?vs_currency="+user.currency)
	mayOpen(0.1, "list?include_platform=true")
}

// poll adds one to two seconds to each interval, for the reason given at programGap.
func (m *walletMix) poll(targets []string, start, end, interval time.Duration) {
	for at := start; at < end; at += interval + time.Second + m.uniform(time.Second) {
		for _, target := range targets {
			m.add(at, target)
		}
	}
}

func (m *walletMix) add(at time.Duration, target string) {
	if at >= 0 && at < walletLength {
		m.requests = append(m.requests, walletRequest{at, target})
	}
}

func (m *walletMix) uniform(most time.Duration) time.Duration {
	return time.Duration(m.random.Float64() * float64(most))
}

func (m *walletMix) exponential(mean time.Duration) time.Duration {
	return time.Duration(m.random.ExpFloat64() * float64(mean))
}
