//go:build scorecard

package scorecard

import (
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
)

// These are the healthy times before and after a failure.
const (
	lead = 3 * time.Second
	tail = 40 * time.Second
)

// request is a read of one page of one wallet. Its time counts from the start of the failure.
type request struct {
	at            time.Duration
	wallet, route int
}

// shape is a kind of traffic.
type shape struct {
	name    string
	wallets int
	cached  bool
	request func(n int, dice seeded.Dice) request
}

func nth(n int, gap time.Duration) time.Duration { return time.Duration(n)*gap + 10*ms }

func poll(n int, _ seeded.Dice) request {
	return request{nth(n, time.Second) - lead, n / 3 % 10, n % 3}
}

const job = "job"

var shapes = []shape{
	// One route gets 40 reads a second. After 8 s it gets 4, which keeps the test short.
	{"busy", 1000, false, func(n int, dice seeded.Dice) request {
		return request{nth(n, 25*ms) + nth(max(n-320, 0), 225*ms) - time.Second, dice.IntN(1000), 0}
	}},
	// Three pages of ten wallets are read in turn, one a second.
	{"polled", 10, false, poll},
	{"cached", 10, true, poll},
	// Three pages of six wallets are read at once, every 15 s.
	{"dashboard", 6, false, func(n int, _ seeded.Dice) request {
		return request{nth(n/18, 15*time.Second) + nth(n%18, ms), n / 3 % 6, n % 3}
	}},
	// The same twelve wallets are read every 10 s, in quick succession.
	{"list", 12, false, func(n int, _ seeded.Dice) request {
		return request{nth(n/12, 10*time.Second) + nth(n%12, 150*ms), n % 12, 0}
	}},
	// Ten wallets are read at once, and ten others 35 s later.
	{"pages", 100, false, func(n int, _ seeded.Dice) request {
		return request{nth(n/10, 35*time.Second) + nth(n%10, ms), n%10*10 + n/10%10, 0}
	}},
	// Twelve routes share two reads a second.
	{"routes", 50, false, func(n int, dice seeded.Dice) request {
		return request{nth(n, 500*ms) - lead, dice.IntN(50), dice.IntN(12)}
	}},
	// A job reads one wallet after another, each when the last response has come. Its times only give its length.
	{job, 20, false, func(n int, _ seeded.Dice) request { return request{nth(n, 500*ms) - time.Second, n, 0} }},
	// One request is repeated.
	{"single", 2, false, func(n int, _ seeded.Dice) request { return request{at: nth(n, 900*ms) - 2700*ms} }},
}

// These stand in for a status.
const (
	hangs   = -1
	refuses = -2
)

// attempt has the facts that decide whether the upstream fails.
type attempt struct {
	request
	isRetry     bool
	inFirstHalf bool // of the wallets
	luck        int  // It is below 100, and the same in each run.
}

type failure struct {
	name   string
	status int
	hits   func(a attempt) bool
	// breaksWallet makes the first wallet fail for good. That wallet must not take every probe.
	breaksWallet bool
	// selective failures are left out for traffic of which they would hit every request.
	selective bool
}

func always(attempt) bool { return true }

var failures = []failure{
	{name: "502", status: 502, hits: always},
	{name: "hang", status: hangs, hits: always},
	{name: "refused", status: refuses, hits: always},
	{name: "502-then-wallet", status: 502, hits: always, breaksWallet: true},
	{name: "hang-then-wallet", status: hangs, hits: always, breaksWallet: true},
	{name: "route", status: 500, hits: func(a attempt) bool { return a.route == 0 }, selective: true},
	{name: "routes-hang", status: hangs, hits: func(a attempt) bool { return a.route < 2 }, selective: true},
	{name: "wallet", status: 500, hits: func(a attempt) bool { return a.wallet == 0 }},
	{name: "wallets", status: 500, hits: func(a attempt) bool { return a.inFirstHalf }, selective: true},
	{name: "first-try", status: 502, hits: func(a attempt) bool { return !a.isRetry }},
	{name: "random5", status: 502, hits: func(a attempt) bool { return a.luck < 5 }},
	{name: "random30", status: 502, hits: func(a attempt) bool { return a.luck < 30 }},
	{name: "random60", status: 502, hits: func(a attempt) bool { return a.luck < 60 }},
}

// grid is all combinations of its lists.
type grid struct {
	shapes    []shape
	failures  []failure
	durations []time.Duration
}

var (
	maxWaits = []time.Duration{0, 5 * time.Second}

	wholeGrid = grid{shapes, failures, []time.Duration{200 * ms, 3 * time.Second, time.Minute, 4 * time.Minute}}
	// The shapes are "busy" and "polled", and the failures hit every request.
	smallGrid = grid{shapes[:2], failures[:3], []time.Duration{3 * time.Second, time.Minute}}
	// In a batch, 429 and 500 are errors of single calls, under status 200.
	rpcGrid = grid{shapes[1:2], []failure{
		{name: "503", status: 503, hits: always},
		{name: "500", status: 500, hits: always},
		{name: "429", status: 429, hits: always},
		{name: "hang", status: hangs, hits: always},
		{name: "refused", status: refuses, hits: always},
		{name: "random30", status: 500, hits: func(a attempt) bool { return a.luck < 30 }},
	}, smallGrid.durations}
)

// setup is a deployment and its callers. By default, one node serves Zerion to callers that never
// retry or leave.
type setup struct {
	name      string
	grid      grid
	clustered bool          // Three nodes get the requests in turn.
	spare     bool          // A second account has a healthy upstream.
	calls     int           // Each request has this many JSON-RPC calls for Alchemy.
	retries   int           // A caller repeats a failed request after 1 s, 2 s and so on.
	timeout   time.Duration // A caller leaves after this time.
}

var setups = []setup{
	{name: "basic", grid: wholeGrid},
	{name: "retrying", grid: smallGrid, retries: 2},
	{name: "leaving", grid: smallGrid, timeout: 1500 * ms},
	{name: "cluster", grid: smallGrid, clustered: true},
	{name: "spare", grid: rpcGrid, calls: 1, spare: true},
	{name: "batch", grid: rpcGrid, calls: 4},
	{name: "batch-spare", grid: rpcGrid, calls: 4, spare: true},
}

func (s setup) readsPerRequest() int { return max(s.calls, 1) }

func retryPause(try int) time.Duration { return time.Duration(try) * time.Second }
