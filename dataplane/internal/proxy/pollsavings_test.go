package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/explain"
)

// habit is a program that repeats one request for three minutes.
type habit struct {
	every  time.Duration
	body   func(n int) string
	fields []string
}

func repeats(calls ...string) func(int) string {
	var all []string
	for i, c := range calls {
		all = append(all, call(fmt.Sprint(i), c))
	}
	return func(int) string { return batch(all...) }
}

func alchemyUnits(text string) int {
	return 10*strings.Count(text, "eth_blockNumber") + 20*strings.Count(text, "eth_get") + 26*strings.Count(text, "eth_call")
}

// billsOf runs habits one after the other on a chain with blocks of 12 s, and returns what each has cost.
func billsOf(t *testing.T, preset string, habits ...habit) (bills []int) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, strings.Replace(alchemyFree, "alchemy-free", preset, 1))
		chain := new(chainBench)
		q.script(func(request string, _ int) string {
			chain.change(func() { chain.head = 5000 + uint64(time.Since(q.begin)/(12*time.Second)) })
			return reply("200 OK", chain.serve([]byte(bodyOf(request))), jsonType)
		})
		const step = 50 * time.Millisecond
		for _, h := range habits {
			before := len(q.sent())
			for at := time.Duration(0); at < 3*time.Minute; at += step {
				if at%h.every == 0 {
					q.launch(&explain.Question{Method: "POST", Target: "/api", Fields: h.fields, Body: h.body(int(at / h.every))}).want(t, 200, 0)
				}
				time.Sleep(step + time.Microsecond) // virtual
				due, _ := q.state.Chains().Due(q.proxy.Clock())
				for _, c := range due {
					c.Poll(q.proxy.Clock, q.proxy.Poll)
				}
			}
			bill := 0
			for _, a := range q.sent()[before:] {
				bill += alchemyUnits(a.text)
			}
			bills = append(bills, bill)
		}
	})
	return bills
}

func balances(n int) (calls []string) {
	for i := range n {
		calls = append(calls, fmt.Sprintf(`eth_getBalance ["0x%d","latest"]`, i))
	}
	return calls
}

func TestPollsThatSaveNothingStop(t *testing.T) {
	const trial = 25 * 20 // The node may spend so many polls on finding out.
	for name, h := range map[string]habit{
		"a call that saves a little less": {every: 2100 * time.Millisecond, body: repeats(readLatest)},
		"hits that would share a request": {every: 250 * time.Millisecond, body: repeats(balances(1)...)},
		"fewer calls than polls":          {every: 2100 * time.Millisecond, body: repeats(balances(1)...)},
		"no-cache":                        {every: 2100 * time.Millisecond, body: repeats(balances(20)...), fields: []string{"Cache-Control: no-cache"}},
		"a batch that is never pinned": {every: 2100 * time.Millisecond, body: func(n int) string {
			return repeats(readLatest, receiptIn(uint64(1<<20+n)))(n)
		}},
	} {
		with, without := billsOf(t, "alchemy-free", h, h), billsOf(t, withoutChain, h, h)
		if with[0] > without[0]+trial || with[1] > without[1] || (h.fields != nil && with[0] > without[0]) {
			t.Errorf("%s: %d units with chain: evm, and %d without", name, with, without)
		}
	}
}

func TestPollsResumeWhenTheyWouldSave(t *testing.T) {
	habits := []habit{
		{every: 2100 * time.Millisecond, body: repeats(balances(1)...)},
		{every: time.Second, body: repeats(balances(5)...)},
	}
	with, without := billsOf(t, "alchemy-free", habits...)[1], billsOf(t, withoutChain, habits...)[1]
	if with > without*6/10 {
		t.Errorf("%d units with chain: evm, and %d without", with, without)
	}
}
