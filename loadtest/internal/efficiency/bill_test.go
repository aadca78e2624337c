package efficiency

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

func TestBillJudgesResults(t *testing.T) {
	chain := evm.Chain{Start: time.Unix(1e9, 0), BlockTime: time.Second, ReorgEvery: 5, Transactions: 1} // the first block is replaced
	var calls []timedCall
	var seen []observed
	for _, c := range []struct {
		call evm.Call
		ms   time.Duration // when it is sent
		from int64         // the head that its result is of, after the first
	}{
		{rpcCall("eth_blockNumber", ""), 100, 0},
		{rpcCall("eth_blockNumber", ""), 1400, 0},
		{rpcCall("eth_blockNumber", ""), 1600, 0}, // outdated
		{rpcCall("eth_blockNumber", ""), 1700, 9}, // wrong
		{blockReceipts(evm.FirstHead), 500, 0},
		{blockReceipts(evm.FirstHead), 3000, 0}, // replaced
		{blockReceipts(evm.FirstHead), 4000, 1},
	} {
		at := chain.Start.Add(c.ms * time.Millisecond)
		result, _ := chain.Result(c.call, evm.FirstHead+c.from)
		calls, seen = append(calls, timedCall{Call: c.call}), append(seen, observed{at, at, reply{Result: result}.digest(), nil})
	}
	// The state of a replacement block that never was the head is wrong at latest.
	latest, at := rpcCall("eth_getBalance", `"0x1","latest"`), chain.Start.Add(1200*time.Millisecond)
	replacement, _ := chain.Result(rpcCall("eth_getBalance", `"0x1","%#x"`, evm.FirstHead), evm.FirstHead+1)
	calls, seen = append(calls, timedCall{Call: latest}), append(seen, observed{at, at, reply{Result: replacement}.digest(), nil})
	v := judgeBill(chain, 500*time.Millisecond, calls, seen)
	if v.ideal.total() != 2*10+3*20 || v.outdated != 1 || v.replaced != 1 || v.failed != 2 || v.oldest != 2*time.Second {
		t.Errorf("%+v", v)
	}
}

func TestDappIdealAndStaleness(t *testing.T) {
	chain := evm.Chain{Start: time.Unix(1e9, 0), BlockTime: time.Second, Transactions: 1}
	receipt := rpcCall("eth_getTransactionReceipt", "%q", evm.TransactionHash(evm.FirstHead+2, 0))
	revert := rpcCall("eth_call", `{"to":%q},"latest"`, evm.FailingContract(2))
	spelled := func(prefix string) evm.Call { return rpcCall("eth_call", `{"to":%q},"latest"`, prefix) }
	recent := func(from, to int64) evm.Call {
		return rpcCall("eth_getLogs", `{"address":%q,"fromBlock":"%#x","toBlock":"%#x"}`, watchedPrefix, evm.FirstHead+from, evm.FirstHead+to)
	}
	var calls []timedCall
	var seen []observed
	for _, c := range []struct {
		call evm.Call
		ms   time.Duration
		from int64
	}{
		{receipt, 100, 0}, {receipt, 900, 0}, {receipt, 1100, 1}, {receipt, 2400, 1},
		{receipt, 2600, 1}, // outdated
		{revert, 100, 0}, {revert, 200, 0},
		{revert, 1600, 0}, // outdated
		{spelled(spelledPrefix), 100, 0}, {spelled("0xabcdef"), 200, 0},
		{recent(-9, 0), 100, 0}, {recent(-5, 0), 200, 0}, {recent(-4, 1), 1100, 1},
	} {
		at := chain.Start.Add(c.ms * time.Millisecond)
		calls, seen = append(calls, timedCall{Call: c.call}), append(seen, observed{at, at, replyAt(chain, c.call, evm.FirstHead+c.from).digest(), nil})
	}
	v := judgeBill(chain, 500*time.Millisecond, calls, seen)
	want := unitsByKind{nullReceipts: 2 * 20, otherCalls: 20, failingCalls: 2 * 26, spelledCalls: 26, recentLogs: 2 * 60}
	if v.ideal != want || v.outdated != 2 || v.replaced != 0 || v.failed != 0 {
		t.Errorf("%+v", v)
	}
}

func TestParseMix(t *testing.T) {
	if mix, err := parseMix(DefaultMix, "logs=0"); err != nil || mix["logs"] != 0 || mix["followers"] != 3 {
		t.Error(mix, err)
	}
	for _, bad := range []string{"log=1", "logs", "logs=-1", "logs=NaN"} {
		if _, err := parseMix(DefaultMix, bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
