//go:build scorecard

package scorecard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
)

const (
	pacing = "stretch_ttl: {auto: true, max_age: 30m}"
	coins  = "/coingecko/api/v3/simple/price?vs_currencies=usd&ids="
	tokens = "/coingecko/api/v3/simple/token_price/ethereum?vs_currencies=usd&contract_addresses="
)

// workload is a kind of traffic. It has a row, named WORKLOAD/NODES, for each number of nodes.
type workload struct {
	name, preset string
	seconds      float64
	play         func(r *fleetRun)
	settings     string        // one more line for the provider
	blockTime    time.Duration // The default is Ethereum's.
}

// The numbers of users and coins are assumptions.
var workloads = []workload{
	{name: "prices-demo", preset: "coingecko-demo", seconds: 300, play: holders(25, 30, coins)},
	{name: "prices-screen", preset: "coingecko-analyst", seconds: 150, play: holders(25, 5, coins)},
	{name: "prices-many", preset: "coingecko-analyst", seconds: 180, play: holders(400, 30, coins)},
	{name: "prices-tokens", preset: "coingecko-analyst", seconds: 180, play: holders(150, 30, tokens)},
	{name: "prices-paced", preset: "coingecko-basic", seconds: 180, play: holders(25, 30, coins), settings: pacing},
	{name: "prices-at-once", preset: "coingecko-demo", seconds: 200, play: singlePrices},
	{name: "prices-job", preset: "coingecko-demo", seconds: 200, play: priceJob},
	{name: "wallets", preset: "zerion-developer", seconds: 120, play: wallets},
	{name: "wallets-equal", preset: "zerion-developer", seconds: 20, play: equalRequests},
	{name: "wallets-sparse", preset: "zerion-developer", seconds: 400, play: steady(1.0/15, uniqueWallet)},
	{name: "write-no-cache", preset: "zerion-developer", seconds: 40, play: readOwnWrite("", "Cache-Control", "no-cache")},
	{name: "write-sync", preset: "zerion-developer", seconds: 40, play: readOwnWrite("?sync=true")},
	{name: "chain-follower", preset: "alchemy-free", seconds: 150, play: follower},
	// This one is long, because the start dominates the bill of a short run.
	{name: "chain-dapp", preset: "alchemy-payg", seconds: 750, play: dapp(4, false)},
	{name: "chain-dapp-busy", preset: "alchemy-payg", seconds: 100, play: dapp(20, false)},
	{name: "chain-dapp-2s", preset: "alchemy-payg", seconds: 100, play: dapp(8, false), blockTime: 2 * time.Second},
	{name: "chain-batches", preset: "alchemy-payg", seconds: 100, play: dapp(8, true)},
	{name: "chain-receipts", preset: "alchemy-free", seconds: 150, play: receipts},
	{name: "chain-filter", preset: "alchemy-payg", seconds: 60, play: blockFilter, blockTime: 2 * time.Second},
	{name: "chain-at-once", preset: "alchemy-payg", seconds: 60, play: readAtOnce, blockTime: 2 * time.Second},
	{name: "burst-200", preset: "zerion", seconds: 1, play: burst(200, uniqueWallet)},
	{name: "burst-480", preset: "zerion", seconds: 1, play: burst(480, uniqueWallet)},
	{name: "burst-zerion", preset: "zerion-developer", seconds: 1, play: burst(15, uniqueWallet)},
	{name: "burst-coingecko", preset: "coingecko-demo", seconds: 1, play: burst(95, uniqueCoin)},
	{name: "burst-alchemy", preset: "alchemy-free", seconds: 1, play: burst(150, uniqueCall)},
	{name: "burst-payg", preset: "alchemy-payg", seconds: 1, play: burst(750, uniqueCall)},
	{name: "limit-zerion", preset: "zerion-developer", seconds: 60, play: steady(2.7, uniqueWallet)},
	{name: "limit-alchemy", preset: "alchemy-free", seconds: 40, play: steady(20, uniqueCall)},
	{name: "outage-zerion", preset: "zerion-developer", seconds: 90, play: outage(503, steady(2, uniqueWallet))},
	{name: "outage-alchemy", preset: "alchemy-payg", seconds: 90, play: outage(503, steady(10, uniqueCall))},
	{name: "outage-prices", preset: "coingecko-analyst", seconds: 90, play: outage(503, holders(25, 5, coins))},
	{name: "outage-429", preset: "alchemy-payg", seconds: 90, play: outage(429, steady(5, uniqueCall))},
	{name: "rollout", preset: "coingecko-demo", seconds: 170, play: during((*site).rollOut)},
	{name: "controller-restart", preset: "coingecko-demo", seconds: 170, play: during((*site).restartController)},
	{name: "kubernetes-edit", preset: "coingecko-demo", seconds: 170, play: during((*site).editConfigMap)},
}

// visits keeps a number of users online, each for three minutes on average.
func (r *fleetRun) visits(online float64, visit func(d seeded.Dice, from, to float64)) {
	const stay = 180
	d := r.dice()
	for at := -5.0 * stay; at < r.seconds; at += d.ExpFloat64() * stay / online {
		visit(r.dice(), at, min(at+d.ExpFloat64()*stay, r.seconds))
	}
}

// holders each repeat one URL with up to 11 of 2,000 ids, mostly popular ones.
func holders(online, poll float64, route string) func(*fleetRun) {
	return func(r *fleetRun) {
		r.visits(online, func(d seeded.Dice, from, to float64) {
			var ids []string
			for range 1 + d.IntN(11) {
				format := map[string]string{coins: "coin-%d", tokens: "0x%040x"}[route]
				ids = append(ids, fmt.Sprintf(format, rand.NewZipf(d.Rand, 1.2, 1, 1999).Uint64()))
			}
			slices.Sort(ids)
			v, target := view{}, route+strings.Join(slices.Compact(ids), ",")
			for at := from; at < to; at += poll * (1 + d.Float64()/15) {
				r.at(at, func() { r.get(v, target) })
			}
		})
	}
}

func singlePrices(r *fleetRun) {
	v := view{}
	for at := 0.0; at < r.seconds; at += 62 {
		for k := range 20 {
			r.at(at, func() { r.get(v, fmt.Sprint(coins, "coin-", k)) })
		}
	}
}

// priceJob requests 400 tokens each minute, in lists of 20.
func priceJob(r *fleetRun) {
	v := view{}
	for at := 0.0; at < r.seconds; at += 65 {
		r.at(at, func() {
			var ids []string
			for k := range 400 {
				ids = append(ids, fmt.Sprintf("0x%040x", k))
			}
			for list := range slices.Chunk(ids, 20) {
				r.get(v, tokens+strings.Join(list, ","))
			}
		})
	}
}

func positions(k int) string { return fmt.Sprintf("/zerion/v1/wallets/0x%040x/positions/", k) }

func wallets(r *fleetRun) {
	r.visits(25, func(d seeded.Dice, from, to float64) {
		v, target := view{}, positions(d.IntN(500))
		for at := from; at < to; at += 16 {
			r.at(at, func() { r.get(v, target) })
		}
	})
}

func equalRequests(r *fleetRun) {
	for k := range 10 * 30 {
		r.at(float64(k/30*2), func() { r.get(view{}, positions(k/30)) })
	}
}

// readOwnWrite polls five wallets every 3 s. Each changes once, and its owner then demands new data.
func readOwnWrite(query string, header ...string) func(*fleetRun) {
	return func(r *fleetRun) {
		for k := range 5 {
			d := r.dice()
			r.at(float64(k), func() {
				v := view{}
				for poll := range 14 {
					if poll == 7 {
						r.provider.versions.Store(positions(k), 1)
						r.get(v, positions(k)+query, header...)
					}
					r.get(v, positions(k))
					sleep(2 + 2*d.Float64())
				}
			})
		}
	}
}

func follower(r *fleetRun) {
	v := view{}
	for at := 0.4; at < r.seconds; at++ {
		r.at(at, func() { r.call(v, "eth_getBlockByNumber", `"latest",false`) })
	}
}

// dapp has pages that read the head every 4 s, then two common values and one of their own.
func dapp(pages int, batched bool) func(*fleetRun) {
	return func(r *fleetRun) {
		for page := range pages {
			d, v := r.dice(), view{}
			for at := 4 * d.Float64(); at < r.seconds; at += 3.9 + d.Float64()/5 {
				r.at(at, func() {
					head := r.call(v, "eth_blockNumber", "")
					var batch []string
					for _, k := range []int{100 + page, 1, 2} {
						if batched {
							batch = append(batch, rpcRequest(k, "eth_call", contract(k)))
						} else {
							r.call(view{"block": head}, "eth_call", contract(k))
						}
					}
					if batched {
						r.send("POST", "/alchemy", rpcBody(batch, true))
					}
				})
			}
		}
	}
}

// receipts awaits a transaction every 8 s, polling each second, and then reads the balance.
func receipts(r *fleetRun) {
	for k := range int(r.seconds-24) / 8 {
		r.at(float64(k)*8.13, func() {
			r.call(view{}, "eth_getBalance", balance(k))
			v, id := view{}, fmt.Sprintf("%q", hash(r.provider.head()+2, int64(k+1)))
			for try := 0; try < 40 && r.call(v, "eth_getTransactionReceipt", id) == 0; try++ {
				sleep(1)
			}
			r.call(v, "eth_getBalance", balance(k))
		})
	}
}

// blockFilter reads a value after each block that a filter announces. Others read that value too.
func blockFilter(r *fleetRun) {
	steady(2, func(r *fleetRun, _ int) { r.call(view{}, "eth_call", contract(1)) })(r)
	for at := 0.0; at < r.seconds; at += 1.03 {
		r.at(at, func() {
			v := view{}
			block := r.call(v, "eth_getFilterChanges", `"0x1"`)
			if block > 0 {
				sleep(0.01)
				r.call(v, "eth_call", contract(1))
			}
		})
	}
}

// readAtOnce reads a value as soon as it has the head, which may be before other nodes have received it.
func readAtOnce(r *fleetRun) {
	steady(2, func(r *fleetRun, _ int) { r.call(view{}, "eth_call", contract(1)) })(r)
	for at := 0.0; at < r.seconds; at += 2.3 {
		r.at(at, func() {
			v := view{}
			r.call(v, "eth_blockNumber", "")
			r.call(v, "eth_call", contract(1))
		})
	}
}

// clientAddress gives each 200 requests a client address, so that per_ip does not decide a burst.
func clientAddress(k int) []string {
	return []string{"X-Forwarded-For", fmt.Sprint("192.0.2.", 1+k/200)}
}

func uniqueWallet(r *fleetRun, k int) { r.send("GET", positions(k), "", clientAddress(k)...) }
func uniqueCall(r *fleetRun, k int)   { r.call(view{}, "eth_call", contract(k), clientAddress(k)...) }
func uniqueCoin(r *fleetRun, k int) {
	r.send("GET", fmt.Sprint("/coingecko/api/v3/coins/coin-", k), "", clientAddress(k)...)
}

// burst arrives within 5 ms.
func burst(n int, request func(*fleetRun, int)) func(*fleetRun) {
	return func(r *fleetRun) {
		for k := range n {
			r.at(0.005*float64(k)/float64(n), func() { request(r, k) })
		}
	}
}

func steady(rate float64, request func(*fleetRun, int)) func(*fleetRun) {
	return func(r *fleetRun) {
		d, at := r.dice(), 0.0
		for k := 0; at < r.seconds; k++ {
			r.at(at, func() { request(r, k) })
			at += d.ExpFloat64() / rate
		}
	}
}

// outage lasts a minute.
func outage(status int64, traffic func(*fleetRun)) func(*fleetRun) {
	return func(r *fleetRun) {
		traffic(r)
		r.at(15, func() { r.provider.failing.Store(status) })
		r.at(75, func() { r.provider.failing.Store(0) })
	}
}

// during counts the bill from an operator's action on, under prices and 20 pages.
func during(action func(*site)) func(*fleetRun) {
	return func(r *fleetRun) {
		holders(25, 30, coins)(r)
		d := r.dice()
		for at := 0.0; at < r.seconds; at += d.ExpFloat64() / 3 {
			k := d.IntN(20)
			r.at(at, func() { uniqueCoin(r, k) })
		}
		sleep(80)
		r.provider.bill.Store(0)
		action(r.site)
	}
}
