package order

import (
	"fmt"
	"testing"
	"time"
)

func TestMostLeftUsesBothUpstreams(t *testing.T) {
	const reads = 150 // half of one account's plan
	onOneAndThree(t, func(g *grid) {
		for _, lags := range [][2]time.Duration{{0, 0}, {0, 300 * ms}, {300 * ms, 0}} {
			tr := g.add("most_left", "", 2*time.Second, lags[0], lags[1])
			tr.config = fmt.Sprintf("{protocol: jsonrpc, upstream: %q, pick: most_left, accounts: {a: {plan: small}, b: {plan: small, upstream: %q}}}",
				tr.first.URL, tr.spare.URL)
			tr.script = func() {
				tr.wantAllServed("with quota left", tr.repeat(reads, time.Second, readBalance))
				tr.wantOrder()
				for _, u := range tr.upstreams {
					if got := u.count(getBalance); got < reads/5 {
						tr.errorf("upstream %d has served %d of %d reads, want at least a fifth", u.index, got, reads)
					}
				}
			}
		}
	})
}

// Accounts a and c are at the first upstream, and b is at the spare.
func TestNextAccountInOrderFollowsASpentOne(t *testing.T) {
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"no chain": "protocol: jsonrpc", "chain: evm": "protocol: jsonrpc, jsonrpc: {chain: evm}"} {
			for _, blockTime := range []time.Duration{ethereumBlockTime, 2 * time.Second} {
				tr := g.add(name, "", blockTime, 0, 0)
				tr.config = fmt.Sprintf("{%s, upstream: %q, order: [a, b, c], accounts: {a: {plan: tiny}, b: {plan: large, upstream: %q}, c: {plan: large}}}",
					settings, tr.first.URL, tr.spare.URL)
				tr.script = func() {
					tr.wantAllServed("while a is used up", tr.repeat(24, 500*ms, readBalance))
					before := tr.first.count(getBalance)
					tr.wantAllServed("after a is spent", tr.repeat(24, 500*ms, readBalance))
					if got := tr.first.count(getBalance) - before; before == 0 || got > 0 {
						tr.errorf("the first upstream got %d of the first 24 reads and %d of the next 24, want some and then none", before, got)
					}
					tr.wantOrder()
				}
			}
		}
	})
}
