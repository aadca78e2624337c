package order

import (
	"fmt"
	"testing"
	"time"
)

// readThroughOutage makes one call, and then six reads while the first upstream is down. A level spare must serve them.
func (tr *trial) readThroughOutage(before, during call) {
	tr.wantAllServed("before the outage", tr.repeat(1, 0, before))
	tr.first.setFault(outage)
	if f := tr.repeat(6, 100*ms, during); tr.spare.lag() == 0 {
		tr.wantAllServed("in the outage", f)
	}
	tr.wantOrder()
}

// Case 2240.
func TestOrderNeedsNoChainSetting(t *testing.T) {
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"no chain": withoutChain, "chain: evm": withChain} {
			for _, before := range []call{readHead, readBalance} {
				for _, blocks := range []time.Duration{0, 1, 60} {
					tr := g.add(name+", after "+before.method, settings, 2*time.Second, 0, blocks*2*time.Second)
					tr.script = func() { tr.readThroughOutage(before, readBalance) }
				}
			}
		}
	})
}

// Case 2247: no result names a block, so the node has never learned the head.
func TestSyncingSpareServesNoOlderBalance(t *testing.T) {
	onOneAndThree(t, func(g *grid) {
		for _, blockTime := range blockTimes {
			for _, lag := range []time.Duration{0, 20 * time.Second, 30 * time.Minute} {
				tr := g.add("only balances", withPreset, blockTime, 0, lag)
				tr.script = func() { tr.readThroughOutage(readBalance, readBalance) }
			}
		}
	})
}

// Case 2244.
func TestSingleFailedReadsKeepTheOrder(t *testing.T) {
	onOneAndThree(t, func(g *grid) {
		g.hasCache = true
		for _, blockTime := range []time.Duration{time.Second, 250 * ms} {
			for _, lags := range [][2]time.Duration{{0, 400 * ms}, {400 * ms, 0}} {
				for _, n := range []int{5, 2} {
					tr := g.add(fmt.Sprintf("one of %d reads fails", n), "preset: alchemy-payg", blockTime, lags[0], lags[1])
					tr.header, tr.first.fault = []string{"Cache-Control", "no-cache"}, failing(getBalance, n)
					tr.script = func() {
						tr.repeat(200, 50*ms, readBalance).wantServed(tr.t, tr.chain.name, 95)
						tr.wantOrder()
					}
				}
			}
		}
	})
}

func TestFirstUpstreamFarBehindLosesTheReads(t *testing.T) {
	const allowed = 3 * time.Minute
	ways := []struct {
		name     string
		farFrom  time.Duration // From then on it is well over a minute behind.
		goesBack bool          // It breaks the order by itself.
		lag      func(since time.Duration) time.Duration
	}{
		{name: "behind from the start", lag: func(time.Duration) time.Duration { return 5 * time.Minute }},
		{name: "drifting", farFrom: 40 * time.Second, lag: func(since time.Duration) time.Duration { return 55*time.Second + since/2 }},
		{name: "jumped back", farFrom: 20 * time.Second, goesBack: true, lag: func(since time.Duration) time.Duration {
			if since < 20*time.Second {
				return 0
			}
			return 10 * time.Minute
		}},
	}
	onOneAndThree(t, func(g *grid) {
		times := blockTimes
		if g.nodes > 1 { // Minutes are expensive on a cluster.
			times = []time.Duration{2 * time.Second}
		}
		for _, blockTime := range times {
			for _, way := range ways {
				for _, other := range []call{readBalance, readHead} {
					tr := g.add(way.name+", with "+other.method, withPreset, blockTime, 0, 0)
					tr.first.lag = func() time.Duration { return way.lag(time.Since(g.start)) }
					tr.script = func() {
						tr.wantNewReadsFrom(g.start.Add(way.farFrom+allowed), other)
						if !way.goesBack {
							tr.wantOrder()
						}
					}
				}
			}
		}
	})
}

// wantNewReadsFrom reads once a second: three balances, and then the other call. The first ten reads
// after the deadline must be from the chain's newest block.
func (tr *trial) wantNewReadsFrom(deadline time.Time, other call) {
	old := 0
	for i, checked := 0, 0; checked < 10; i++ {
		began := time.Now()
		block, _ := tr.ask(tr.next(), []call{readBalance, readBalance, readBalance, other}[i%4])[0].number()
		if began.After(deadline) {
			checked++
			if block < tr.chain.headAt(began) {
				old++
			}
		}
		time.Sleep(time.Second - time.Since(began)) // virtual
	}
	if old > 0 {
		tr.errorf("%d of 10 reads after the deadline have failed or are old", old)
	}
}
