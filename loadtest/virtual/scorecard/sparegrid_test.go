//go:build scorecard

package scorecard

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// spareGrid plays each kind of traffic under each trouble, alone and with each spare.
type spareGrid struct {
	prefix   string // of its rows
	nodes    int
	isREST   bool
	spares   []spare
	traffics []traffic
	troubles []trouble
}

var spareGrids = []spareGrid{
	{nodes: 1, spares: spares, traffics: traffics, troubles: troubles},
	{prefix: "rest/", nodes: 1, isREST: true, traffics: restTraffics,
		spares:   only(spares, "level", "other-methods", "expired", "spent", "small", "slow", "silent", "failing"),
		troubles: slices.DeleteFunc(slices.Clone(troubles), func(t trouble) bool { return t.method != "" })},
	// A cluster needs six times the processor time, so it plays only a few of the first grid's scenes.
	{prefix: "three-nodes/", nodes: 3, troubles: only(troubles, "some-500", "outage", "lost-responses"),
		spares:   only(spares, "level", "behind-2", "expired", "small"),
		traffics: only(traffics, "ethers", "page", "burst-logs")},
	{prefix: "hour/", nodes: 1, traffics: []traffic{longTraffic}, troubles: only(troubles, "outage", "month-spent"),
		spares: only(spares, "level", "behind-2", "other-methods", "expired", "small", "silent", "failing", "no-batches")},
}

func (g spareGrid) rowName(s spare, tr traffic) string { return g.prefix + s.name + "/" + tr.name }

func only[T fmt.Stringer](list []T, names ...string) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return !slices.Contains(names, item.String()) })
}

func (s spare) String() string   { return s.name }
func (t trouble) String() string { return t.name }
func (t traffic) String() string { return t.name }

// spare is a second account at another vendor. The zero value is healthy, level and has every method.
type spare struct {
	name       string
	behind     int64 // blocks; negative = ahead
	overstates int64 // blocks that it adds to its head, but does not have
	perSecond  int   // the size and rate of its bucket; 0 = it has none
	delay      time.Duration
	refuses    int // the status with which it refuses every request

	lacksVendorMethods, takesNoBatches, isSilent, sharesTrouble bool
}

var spares = []spare{
	{name: "level"},
	{name: "behind-1", behind: 1},
	{name: "behind-2", behind: 2},
	{name: "ahead", behind: -1},
	{name: "false-head", overstates: 50},
	{name: "other-methods", lacksVendorMethods: true},
	{name: "expired", refuses: http.StatusUnauthorized},
	{name: "spent", refuses: http.StatusTooManyRequests},
	{name: "small", perSecond: 5},
	{name: "slow", perSecond: 10, delay: 2 * time.Second},
	{name: "silent", isSilent: true},
	{name: "failing", sharesTrouble: true},
	{name: "no-batches", takesNoBatches: true},
}

// trouble is what the first account does from troubleBegins on.
type trouble struct {
	name string
	// status is that of a single call. In a batch the call gets failure under status 200, unless isWhole.
	status  int
	failure evm.Error
	isWhole bool
	lasts   time.Duration // 0 = a third of the calls fail, each of them once
	method  string        // empty = all
	delay   time.Duration

	executesWrites bool // Only the response is lost.
	hasNoSignals   bool // The provider has an own plan instead of a preset.
}

const (
	troubleBegins = 4 * time.Second
	stepEvery     = 2500 * ms
	forGood       = time.Hour
)

var troubles = []trouble{
	{name: "none"},
	{name: "some-500", status: 500, failure: serverError},
	{name: "late-500", status: 500, failure: serverError, delay: 1500 * ms},
	{name: "brief-503", status: 503, failure: serverError, isWhole: true, lasts: 3 * time.Second},
	{name: "outage", status: 502, isWhole: true, lasts: forGood},
	{name: "lost-responses", status: 502, isWhole: true, executesWrites: true},
	{name: "throttles", status: 429, failure: throttled},
	{name: "plain-429", status: 429, isWhole: true, hasNoSignals: true},
	{name: "month-spent", status: 429, failure: evm.Error{Code: 429, Message: "Monthly capacity limit exceeded."}, isWhole: true, lasts: forGood},
	{name: "broken-logs", status: 500, failure: serverError, method: "eth_getLogs", lasts: forGood},
	{name: "narrow-logs", status: 400, method: "eth_getLogs", lasts: forGood,
		failure: evm.Error{Code: -32600, Message: "You can make eth_getLogs requests with up to a 10 block range."}},
}

// traffic is a number of steps. Each begins at its time, whether or not the earlier ones have ended.
type traffic struct {
	name  string
	steps int
	every time.Duration
	step  func(r *spareRun, n int)
}

// inBurst is the interval of steps that together cost more than the first account's bucket holds. A few reads follow.
const inBurst = ms

var traffics = []traffic{
	{"reads", 10, stepEvery, func(r *spareRun, n int) {
		r.send(headCall)
		r.send(stateCall("eth_getBalance", n))
	}},
	{"vendor", 10, stepEvery, func(r *spareRun, n int) { r.send(stateCall("alchemy_getTokenBalances", n)) }},
	{"ethers", 10, stepEvery, func(r *spareRun, n int) {
		r.send(headCall, writeCall(n), spareCall{method: "eth_chainId"}, stateCall("eth_getBalance", n))
	}},
	{"indexer", 10, stepEvery, func(r *spareRun, n int) {
		r.send(headCall)
		r.send(logsCall(n, r.named.Load(), false))
	}},
	{"page", 10, stepEvery, func(r *spareRun, n int) {
		named := r.named.Load()
		r.send(headCall, logsCall(n, named, true), blockCall(named), stateCall("alchemy_getTokenBalances", n), stateCall("eth_getBalance", n))
	}},
	{"burst-vendor", 32, inBurst, func(r *spareRun, n int) { r.send(stateCall("alchemy_getAssetTransfers", n)) }},
	{"burst-logs", 64, inBurst, func(r *spareRun, n int) { r.send(logsCall(n, r.named.Load(), false)) }},
	{"burst-writes", 16, inBurst, func(r *spareRun, n int) { r.send(writeCall(n)) }},
	{"burst-batches", 12, inBurst, func(r *spareRun, n int) {
		var calls []spareCall
		for i := range 16 {
			calls = append(calls, stateCall("eth_getBalance", 16*n+i))
		}
		r.send(calls...)
	}},
}

var restTraffics = []traffic{
	{"wallets", 10, stepEvery, func(r *spareRun, n int) {
		r.send(walletCall("portfolio", 2*n))
		r.send(walletCall(vendorRoute, 2*n+1))
	}},
	{"writes", 10, stepEvery, func(r *spareRun, n int) { r.send(writeCall(n)) }},
	{"burst-wallets", 32, inBurst, func(r *spareRun, n int) { r.send(walletCall("portfolio", n)) }},
}

// longTraffic takes the steady kinds in turn, until five minutes after the longest trouble.
var longTraffic = traffic{"mixed", 130, 30 * time.Second, func(r *spareRun, n int) { traffics[n%5].step(r, n) }}

// scene has the settings that are equal in the run without a spare and in those with one.
type scene struct {
	grid      spareGrid
	traffic   traffic
	trouble   trouble
	hedges    bool
	retries   int // of a caller, after status 429, a status from 500, or no response
	blockTime time.Duration
}

// newScene draws the settings so that the seeds 1 to 4 give each pair all kinds of callers.
func newScene(g spareGrid, tr traffic, t trouble) scene {
	s := scene{grid: g, traffic: tr, trouble: t, blockTime: ethereumBlockTime}
	trafficIndex := slices.IndexFunc(slices.Concat(traffics, g.traffics), func(other traffic) bool { return other.name == tr.name })
	turn := trafficIndex + slices.Index(troubles, t) + *seed
	s.hedges, s.retries = turn%4 >= 2, turn%2*2
	if checksum(fmt.Sprint(s, *seed))%3 == 0 {
		s.blockTime = 2 * time.Second
	}
	return s
}

func (s scene) String() string {
	return fmt.Sprintf("%s/%s/hedges=%t/retries=%d/%v", s.traffic.name, s.trouble.name, s.hedges, s.retries, s.blockTime)
}

// spareCall is a call, with the block that its result must have. For a REST provider, the method
// is the route and the parameter is the wallet.
type spareCall struct {
	method, params string
	block          int64 // a block that callers were told of, and that the result must have
	isNewest       bool  // The result must not be older than any block that was named.
}

const (
	writeMethod = "eth_sendRawTransaction"
	vendorRoute = "nft-positions"
)

var headCall = spareCall{method: "eth_blockNumber", isNewest: true}

func stateCall(method string, n int) spareCall {
	return spareCall{method: method, params: balance(n), isNewest: true}
}

func walletCall(route string, n int) spareCall {
	return spareCall{method: route, params: fmt.Sprintf(`"0x%040x"`, n)}
}

func writeCall(n int) spareCall {
	return spareCall{method: writeMethod, params: fmt.Sprintf(`"%#x"`, n)}
}

func blockCall(block int64) spareCall {
	return spareCall{method: "eth_getBlockByNumber", params: fmt.Sprintf(`"%#x",false`, block), block: block}
}

func logsCall(n int, block int64, toLatest bool) spareCall {
	end := fmt.Sprintf("%#x", block)
	if toLatest {
		end = "latest"
	}
	params := fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":%q}`, n, block-19, end)
	return spareCall{method: "eth_getLogs", params: params, block: block, isNewest: toLatest}
}
