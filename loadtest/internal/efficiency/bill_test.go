package efficiency

import (
	"crypto/sha256"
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
		calls, seen = append(calls, timedCall{Call: c.call}), append(seen, observed{at, at, sha256.Sum256(result), nil})
	}
	latest, at := rpcCall("eth_getBalance", `"0x1","latest"`), chain.Start.Add(1200*time.Millisecond)
	replacement, _ := chain.Result(rpcCall("eth_getBalance", `"0x1","%#x"`, evm.FirstHead), evm.FirstHead+1)
	calls, seen = append(calls, timedCall{Call: latest}), append(seen, observed{at, at, sha256.Sum256(replacement), nil})
	v := judgeBill(chain, 500*time.Millisecond, calls, seen)
	if v.units != 2*10+3*20 || v.neverHead != 1 || v.outdated != 1 || v.replaced != 1 || v.failed != 1 || v.oldest != 2*time.Second {
		t.Errorf("%+v", v)
	}
}

func TestParseMix(t *testing.T) {
	if mix, err := parseMix("logs=0"); err != nil || mix["logs"] != 0 || mix["followers"] != 3 {
		t.Error(mix, err)
	}
	for _, bad := range []string{"log=1", "logs", "logs=-1", "logs=NaN"} {
		if _, err := parseMix(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
