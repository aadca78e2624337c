package proxy

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/explain"
)

// watchers are eight programs that poll the block number, evenly spread, and read when it changes.
type watchers struct {
	blockTime, period time.Duration
	reads             int
	oneByOne          bool // The reads are no batch.
	withBlock         bool // They request the new block first.
	withReceipt       bool // They also look for a transaction that is not mined.
}

const watchTime = 3 * time.Minute

// bill is what they pay at Alchemy's prices.
func (w watchers) bill(t *testing.T, preset string) (units int) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, strings.Replace(alchemyFree, "alchemy-free", preset, 1))
		chain := new(chainBench)
		q.script(func(request string, _ int) string {
			time.Sleep(41 * time.Millisecond) // virtual
			chain.change(func() { chain.head = 5000 + uint64(time.Since(q.begin)/w.blockTime) })
			return reply("200 OK", chain.serve([]byte(bodyOf(request))), jsonType)
		})
		var programs sync.WaitGroup
		for i := range 8 {
			programs.Go(func() {
				time.Sleep(time.Duration(i) * (w.period/8 + time.Microsecond)) // virtual
				w.watch(t, q)
			})
		}
		for time.Since(q.begin) < watchTime {
			time.Sleep(25*time.Millisecond + 1) // virtual
			due, _ := q.state.Chains().Due(q.proxy.Clock())
			for _, c := range due {
				c.Poll(q.proxy.Clock, q.proxy.Poll)
			}
		}
		programs.Wait()
		for _, a := range q.sent() {
			units += 10*strings.Count(a.text, "eth_blockNumber") + 20*strings.Count(a.text, "eth_get") + 26*strings.Count(a.text, "eth_call")
		}
	})
	return units
}

func (w watchers) watch(t *testing.T, q *queueBench) {
	send := func(body string) []byte {
		c := q.launch(&explain.Question{Method: "POST", Target: "/api", Body: body})
		<-c.done
		return []byte(c.body)
	}
	number := func(response []byte) uint64 { // The result of a read is its block's number too.
		n, _ := strconv.ParseUint(strings.Trim(string(jsonrpc.Result(response)), `"`), 0, 64)
		return n
	}
	var calls []string
	for i := range w.reads {
		calls = append(calls, reads(i, strconv.Itoa(i)))
	}
	var seen uint64
	for tick := time.Tick(w.period); time.Since(q.begin) < watchTime; <-tick {
		head := number(send(call("1", "eth_blockNumber")))
		if head == seen {
			continue
		}
		seen = head
		if w.withBlock {
			send(call("1", blockAt(head)))
		}
		if w.withReceipt {
			send(call("1", receiptIn(1<<20)))
		}
		responses := make([]json.RawMessage, len(calls))
		if w.oneByOne {
			for i, c := range calls {
				responses[i] = send(c)
			}
		} else {
			_ = json.Unmarshal(send(batch(calls...)), &responses)
		}
		for _, response := range responses {
			if number(response) < max(seen, 5000) {
				t.Errorf("%s after block %#x", response, seen)
			}
		}
	}
}

func TestFollowingTheChainDoesNotRaiseTheBill(t *testing.T) {
	const s = time.Second
	for _, w := range []watchers{
		{blockTime: 12 * s, period: 4 * s, reads: 5},
		{blockTime: 12 * s, period: 4 * s, reads: 2, oneByOne: true, withBlock: true},
		{blockTime: 12 * s, period: 4 * s, reads: 5, withReceipt: true},
		{blockTime: 12 * s, period: s, reads: 5, withReceipt: true},
		{blockTime: 12 * s, period: 8 * s, reads: 2},
		{blockTime: 5 * s, period: 8 * s, reads: 5},
		{blockTime: s, period: 4 * s, reads: 5, withReceipt: true},
	} {
		with := w.bill(t, "alchemy-free")
		without := w.bill(t, withoutChain)
		t.Logf("%+v: %d units with chain: evm, and %d without", w, with, without)
		if with > without+without/10 {
			t.Error("that is more than a tenth more")
		}
	}
}
