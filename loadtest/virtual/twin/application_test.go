package twin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

// operation is one request that the application makes at a fixed time, whatever became of earlier
// ones. Its SDK may need several attempts for it.
type operation struct {
	id      int
	at      time.Duration
	target  string // JSON-RPC has none.
	parts   []part // They are the ids of a list, the calls of a batch, or one whole page.
	sdk     sdk
	noCache bool
	// routeSpent says that the provider limits its route for hours.
	routeSpent bool
}

type part struct {
	timeline.Subject
	// resource names data that changes, and never goes backwards at the provider. It is empty for constant data.
	resource string
	member   string // It holds the part in the body of a page.
	params   string // Only a call has them.
	// tx is the transaction that a manager is waiting for.
	tx timeline.Transaction
}

const (
	refreshQuery = "?sync=true"
	coinList     = market.CoinsPath + "list"
	unlistedCoin = "airdrop"
	headResource = "eth_blockNumber[]"
)

func (op *operation) isRPC() bool { return op.target == "" }

func (op *operation) isRefresh() bool { return strings.HasSuffix(op.target, refreshQuery) }

func (p part) isWrite() bool { return p.Route == "eth_sendRawTransaction" }

func (op *operation) hasWrite() bool { return slices.ContainsFunc(op.parts, part.isWrite) }

// meets reports whether a trouble concerns any part, at whatever time.
func (op *operation) meets(t timeline.Trouble) bool {
	return slices.ContainsFunc(op.parts, func(p part) bool { return t.Concerns(p.Subject) })
}

// isEqual reports that two operations request the same.
func (op *operation) isEqual(other *operation) bool {
	return slices.EqualFunc(op.parts, other.parts, func(a, b part) bool { return a.Subject == b.Subject })
}

func (op *operation) String() string {
	text := op.target
	if op.isRPC() {
		counts := map[string]int{}
		for _, p := range op.parts {
			counts[p.Route]++
		}
		text = fmt.Sprint(counts)
	}
	text = fmt.Sprintf("%.110s (%s)", text, op.sdk.name)
	if op.noCache {
		text += " no-cache"
	}
	return text
}

// sdk is how a client repeats a request after an HTTP error.
type sdk struct {
	name         string
	retries      int
	pause        time.Duration // It doubles.
	timeout      time.Duration
	on429, on5xx bool
	retryAfter   bool
}

var sdks = []sdk{
	{name: "once", timeout: 25 * time.Second},
	{name: "quick", retries: 3, pause: 150 * ms, timeout: 10 * time.Second, on429: true, on5xx: true, retryAfter: true},
	{name: "throttled", retries: 5, pause: 250 * ms, timeout: 25 * time.Second, on429: true, retryAfter: true},
	{name: "stubborn", retries: 4, pause: time.Second, timeout: 25 * time.Second, on429: true, on5xx: true},
}

// addClient adds a poller, a user who loads pages, or a job that sends a burst.
func (s *scenario) addClient(r seeded.Dice) {
	habit := seeded.Pick(r, "poll", "poll", "pages", "pages", "job")
	client := seeded.Pick(r, sdks...)
	noCache := r.OneIn(6)
	s.habits = append(s.habits, habit)
	every := seeded.Pick(r, 4*time.Second, 15*time.Second, 40*time.Second) * (1 + s.tempo/4)
	if s.plan == alchemy {
		every /= 4
	}
	add := func(at time.Duration, place int, op operation) {
		op.at = at + time.Duration(place)*300*time.Microsecond
		op.sdk, op.noCache = client, noCache
		s.operations = append(s.operations, &op)
	}
	shapes := []shape{s.drawShape(r), s.drawShape(r)}
	at := s.begin + r.UpTo(every)
	switch habit {
	case "poll":
		// The jitter keeps the interval from being equal to a window.
		for watched := popular(r, 4); at < s.length; at += every + r.UpTo(50*ms) {
			add(at, 0, shapes[0](watched, at))
		}
	case "pages":
		for width := seeded.Pick(r, 2, 5, 12); at < s.length; at += r.UpTo(6 * every) {
			user := popular(r, 8)
			for n := range width {
				add(at, n, shapes[n%2](user+n/2, at))
			}
			if r.OneIn(3) {
				add(at+time.Second+r.UpTo(5*time.Second), 0, s.drawAction(r))
			}
		}
	case "job":
		at = s.begin + r.UpTo(s.length-s.begin)
		gap := seeded.Pick(r, 0, 130*ms, 1300*ms)
		for n := range seeded.Pick(r, 5, 20, 40) {
			add(at+time.Duration(n)*gap, n, shapes[0](n, at))
		}
	}
}

// addBackfill spends ahead of the schedule, so that pacing begins. It returns when the clients may start.
func (s *scenario) addBackfill() time.Duration {
	format := "/v1/fungibles/%d/history"
	if s.plan == coinGecko {
		format = market.CoinsPath + "coin-%d/history"
	}
	var at time.Duration
	for n := range 600 {
		at += s.backfillGap
		op := page(fmt.Sprintf(format, n))
		op.at, op.sdk = at, sdks[0]
		s.operations = append(s.operations, &op)
	}
	return at + time.Minute
}

// shape makes the request of one place in the application's code for its n-th subject.
type shape func(n int, at time.Duration) operation

func (s *scenario) drawShape(r seeded.Dice) shape {
	switch s.plan {
	case alchemy:
		return s.drawCalls(r)
	case coinGecko:
		return drawMarket(r)
	}
	route := seeded.Pick(r, "positions", "positions", "portfolio", "transactions", "nft-positions")
	return func(n int, _ time.Duration) operation { return wallet(n, route) }
}

// drawAction is what a user does now and then on a page.
func (s *scenario) drawAction(r seeded.Dice) operation {
	switch s.plan {
	case alchemy:
		return operation{parts: []part{drawWrite(r)}}
	case coinGecko:
		return page(coinList)
	}
	op := wallet(popular(r, 8), "positions")
	op.target += refreshQuery
	return op
}

func drawWrite(r seeded.Dice) part { return call("eth_sendRawTransaction", `"0x02%x"`, r.Uint64()) }

func page(target string) operation {
	return operation{target: target, parts: []part{{Subject: timeline.Page(target), resource: target, member: "data"}}}
}

func walletAddress(n int) string { return fmt.Sprintf("0x%040x", n) }

func wallet(n int, route string) operation {
	return page(fmt.Sprintf("/v1/wallets/%s/%s/", walletAddress(n), route))
}

func drawMarket(r seeded.Dice) shape {
	if r.OneIn(3) {
		return func(n int, _ time.Duration) operation {
			return page(market.CoinsPath + market.Coin(n) + "/market_chart?days=1&vs_currency=usd")
		}
	}
	size := seeded.Pick(r, 1, 1, 2, 3, 10)
	withUnlisted := r.OneIn(3)
	return func(n int, _ time.Duration) operation { return priceList(n, size, withUnlisted) }
}

// priceList requests the prices of size coins, from the n-th on.
func priceList(n, size int, withUnlisted bool) operation {
	var ids []string
	for i := range size {
		ids = append(ids, market.Coin(n+i))
	}
	list := strings.Join(ids, ",")
	if withUnlisted {
		list += fmt.Sprint(",", unlistedCoin, n)
	}
	op := operation{target: market.PricePath + "?ids=" + list + "&include_last_updated_at=true&vs_currencies=usd"}
	for _, id := range ids {
		// The edge caches each list by itself, so a price can go backwards between two lists.
		op.parts = append(op.parts, part{Subject: timeline.Page(op.target), resource: id + " in " + list, member: id})
	}
	return op
}

func call(method, format string, args ...any) part {
	params := "[" + fmt.Sprintf(format, args...) + "]"
	p := part{Subject: timeline.Call(method, []byte(params)), params: params}
	isOfWallet := method == "alchemy_getTokenBalances" || method == "alchemy_getAssetTransfers"
	if isOfWallet || p.Target == headResource || strings.Contains(params, "latest") {
		p.resource = p.Target
	}
	return p
}

// read is the n-th call of a method. Those that name a block stay two blocks behind the head.
func read(method string, n int, head int64) part {
	switch method {
	case "eth_call":
		return call(method, `{"to":"0x%040x","data":"0x70a08231"},"latest"`, n)
	case "eth_getBalance":
		return call(method, `"0x%040x","latest"`, n)
	case "eth_getLogs":
		return call(method, `{"address":"0x%040x","fromBlock":"%#x","toBlock":"%#x"}`, n, head-3, head-2)
	case "eth_getTransactionReceipt":
		return call(method, "%q", evm.TransactionHash(head-2-int64(n/100), n%100))
	case "alchemy_getTokenBalances", "alchemy_getTokenMetadata":
		return call(method, `"0x%040x"`, n)
	case "alchemy_getAssetTransfers":
		return call(method, `{"toAddress":"0x%040x"}`, n)
	}
	return call(method, `"%#x"`, head-2-int64(n))
}

// drawCalls batches the calls of one tick, as ethers does: up to 100.
func (s *scenario) drawCalls(r seeded.Dice) shape {
	drawMethod := func() string {
		return seeded.Pick(r, "eth_call", "eth_call", "eth_call", "eth_getBalance", "eth_getBalance", "eth_getBalance", "eth_getLogs", "eth_getLogs",
			"eth_getTransactionReceipt", "eth_getTransactionReceipt", "alchemy_getAssetTransfers", "eth_getBlockReceipts")
	}
	usual := drawMethod()
	size := seeded.Pick(r, 1, 1, 1, 3, 3, 10, 10, 30, 100)
	withHead := r.OneIn(3)
	var extra []string
	for range seeded.Pick(r, 0, 0, 1, 2) {
		extra = append(extra, drawMethod())
	}
	return func(n int, at time.Duration) (op operation) {
		head := evm.FirstHead + int64(at/s.blockTime)
		if withHead {
			op.parts = append(op.parts, call("eth_blockNumber", ""))
		}
		for _, method := range extra {
			op.parts = append(op.parts, read(method, n, head))
		}
		for i := 0; len(op.parts) < size; i++ {
			op.parts = append(op.parts, read(usual, n*size+i, head))
		}
		return op
	}
}
