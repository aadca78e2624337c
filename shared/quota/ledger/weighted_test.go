package ledger

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/quota"
)

// dear is a window of 500 units in which most requests cost 60.
var dear = quota.Params{Num: 50, Den: 1, Burst: 500, Hold: 10 * second, Costs: quota.Costs{Usual: 60 * quota.Token, Dearest: 60 * quota.Token}}

// Of a thin limit each node gets what its waiting requests cost, first come, first served,
// and nobody a part of a request. What was given back without room returns to the pool.
func TestWaitsOfAThinLimit(t *testing.T) {
	withoutStock := dear
	withoutStock.OnDisconnect = quota.Closed
	l := New(0, withoutStock, Takeover{Epoch: 1, New: true})
	nodes := []*node{join(l, "a", 0, 0), join(l, "b", 0, 0), join(l, "c", 0, 0)}
	for _, n := range nodes { // the first one had all while it was alone
		n.report.Returned = n.report.Received
		n.say(l, 0)
	}
	ask := func(i int, tokens ...int64) int64 {
		n := nodes[i]
		before := n.report.Received.Tokens
		n.report.Waits = nil
		for _, x := range tokens {
			n.report.Waits = append(n.report.Waits, x*quota.Token)
		}
		n.report.Urgent = true
		n.say(l, 0)
		l.mustBalance(t)
		return int64(n.report.Received.Tokens-before) / quota.Token
	}
	got := []int64{ask(0, 60, 60, 60), ask(1, 400, 60, 60), ask(2, 250), ask(2, 200), ask(0, 1)}
	if want := []int64{180, 120, 0, 200, 0}; !slices.Equal(got, want) {
		t.Errorf("granted %v, want %v", got, want)
	}
	nodes[1].report.Refunded += 60 * quota.Token // its room went back long ago
	nodes[1].report.Returned.Capacity = nodes[1].report.Received.Capacity
	if got := []int64{ask(1), ask(2, 61), ask(2, 60)}; !slices.Equal(got, []int64{0, 0, 60}) {
		t.Errorf("after a refund granted %v", got)
	}
	nodes[2].report.Owed = 100 * quota.Token // is paid in parts, before anybody is served
	l.Confirm(second)
	nodes[2].report.Waits = []int64{quota.Token}
	before := nodes[2].report.Received.Tokens
	nodes[2].say(l, second)
	if got := nodes[2].report.Received.Tokens - before; got != 50*quota.Token {
		t.Errorf("of a debt of 100 %d micro-tokens were paid, want the 50 that there are", got)
	}
}
