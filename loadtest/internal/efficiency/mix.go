package efficiency

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// DefaultMix is a wallet backend with indexers: calls per second, except for the number of
// followers. It is an assumption, not a recording.
const DefaultMix = "heads=6,balances=20,prices=8,receipts=4,logs=2,backfill=2,followers=3"

// DappMix is a dapp with indexers, and an assumption too. To the kinds of DefaultMix it adds, per
// second: gas prices, transactions whose receipt is polled until they are mined, calls that fail,
// logs of recent ranges, and calls whose address comes in two spellings.
const DappMix = "heads=6,balances=12,prices=8,receipts=2,logs=1,backfill=2,followers=3,gas=1,transactions=1,reverts=3,recent=2,spellings=8"

// parseMix applies changes to a mix. DappMix has all the names.
func parseMix(base, changes string) (map[string]float64, error) {
	mix := map[string]float64{}
	for _, list := range []string{base, changes} {
		for _, item := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
			name, text, _ := strings.Cut(item, "=")
			known := strings.Contains(","+DappMix, ","+name+"=")
			x, err := strconv.ParseFloat(text, 64)
			if valid := err == nil && x >= 0 && x <= 1000; !valid || !known {
				return nil, fmt.Errorf("--mix: cannot use %q; write numbers from 0 to 1000 as in %s", item, DappMix)
			}
			mix[name] = x
		}
	}
	return mix, nil
}

// timedCall is a call at a time after the head has reached some height.
type timedCall struct {
	at   time.Duration
	node int
	evm.Call
}

const (
	billTransactions = 120
	dappTransactions = 30 // Its bytes are not judged, and small blocks save CPU time.
	// A transaction is in the first block after a wait of up to longestPending.
	longestPending = 12 * time.Second
	receiptPollGap = time.Second
	// The provider tells kinds of calls by how their addresses begin.
	watchedPrefix = "0xfeed00"
	spelledPrefix = "0xAbCdEf"
)

// schedule is the calls of a mix, beginning when the head reaches first.
func (e *Efficiency) schedule(mix map[string]float64, blockTime time.Duration, first int64) (calls []timedCall) {
	random := rand.New(rand.NewPCG(e.Seed, 29)) //nolint:gosec // The seed repeats a run.
	add := func(at time.Duration, c evm.Call) {
		if at < e.Length {
			calls = append(calls, timedCall{at, random.IntN(1 << 20), c})
		}
	}
	headAt := func(at time.Duration) int64 { return first + int64(at/blockTime) }
	// arrivals are those of a Poisson process.
	arrivals := func(name string, arrive func(at time.Duration)) {
		for s := random.ExpFloat64() / mix[name]; s < e.Length.Seconds(); s += random.ExpFloat64() / mix[name] {
			arrive(time.Duration(s * float64(time.Second)))
		}
	}
	// stream adds a call for each arrival; k is a rank of popularity below keys.
	stream := func(name string, keys uint64, next func(k, head int64) evm.Call) {
		popular := rand.NewZipf(random, 1.3, 2, keys-1)
		arrivals(name, func(at time.Duration) { add(at, next(int64(popular.Uint64()), headAt(at))) })
	}
	logs := func(from, to int64) evm.Call {
		return rpcCall("eth_getLogs", `{"fromBlock":"%#x","toBlock":"%#x"}`, from, to)
	}
	stream("heads", 4, func(k, _ int64) evm.Call {
		if k > 1 {
			return rpcCall("eth_getBlockByNumber", `"latest",false`)
		}
		return rpcCall("eth_blockNumber", "")
	})
	stream("balances", 500, func(k, _ int64) evm.Call { return rpcCall("eth_getBalance", `"0x%040x","latest"`, k) })
	stream("prices", 12, func(k, _ int64) evm.Call {
		return rpcCall("eth_call", `{"to":"0x%040x","data":"0xfeaf968c"},"latest"`, k)
	})
	stream("receipts", 30, func(k, head int64) evm.Call { // of recent blocks, which may yet be replaced
		return rpcCall("eth_getTransactionReceipt", "%q", evm.TransactionHash(head-k, random.IntN(3)))
	})
	stream("logs", 80, func(k, _ int64) evm.Call { return logs(archived+50*k, archived+50*k+49) })
	var scanned int64
	stream("backfill", 2, func(_, _ int64) evm.Call { // 40 blocks, over and over
		scanned++
		return blockReceipts(archived - scanned%40)
	})
	for follower := range int64(mix["followers"]) { // each stays one block further behind
		for i := range int64(e.Length / blockTime) {
			at := time.Duration((float64(i) + 0.1 + 0.8*random.Float64()) * float64(blockTime))
			number := first + i - follower
			add(at, rpcCall("eth_getBlockByNumber", `"%#x",true`, number))
			add(at, blockReceipts(number))
			add(at, logs(number, number))
		}
	}
	stream("gas", 2, func(_, _ int64) evm.Call { return rpcCall("eth_gasPrice", "") })
	stream("reverts", 12, func(k, _ int64) evm.Call {
		return rpcCall("eth_call", `{"to":%q,"data":"0x38ed1739"},"latest"`, evm.FailingContract(k))
	})
	stream("recent", 4, func(k, head int64) evm.Call { // Each contract is watched over three lengths of range.
		from := head - 5<<random.IntN(3)
		return rpcCall("eth_getLogs", `{"address":"%s%034x","fromBlock":"%#x","toBlock":"%#x"}`, watchedPrefix, k, from, head)
	})
	stream("spellings", 14, func(k, _ int64) evm.Call {
		prefix := []string{spelledPrefix, strings.ToLower(spelledPrefix)}[random.IntN(2)]
		return rpcCall("eth_call", `{"to":"%s%034x","data":"0x18160ddd"},"latest"`, prefix, k)
	})
	var submitted int
	arrivals("transactions", func(at time.Duration) {
		submitted++
		mined := headAt(at+time.Duration(random.Int64N(int64(longestPending)))) + 1
		poll := rpcCall("eth_getTransactionReceipt", "%q", evm.TransactionHash(mined, submitted%dappTransactions))
		for ; headAt(at) < mined; at += receiptPollGap {
			add(at, poll)
		}
		add(at, poll)
	})
	slices.SortStableFunc(calls, func(a, b timedCall) int { return cmp.Compare(a.at, b.at) })
	return calls
}
