package chain

import (
	"math"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

func clusteredChain() *Chain { return NewSet(func() {}).Use(minute, 1, []byte("/p"), evm) }

func TestDemandOfAllNodesFundsPolls(t *testing.T) {
	for name, row := range map[string]struct {
		every     int64
		loseEvery int
		polls     bool
	}{
		"enough only together":  {every: second, polls: true},
		"too little":            {every: 4 * second},
		"busy":                  {every: second / 100, polls: true},
		"a third is lost":       {every: second, loseEvery: 3, polls: true},
		"all is lost":           {every: second, loseEvery: 1},
		"busy, and all is lost": {every: second / 100, loseEvery: 1, polls: true},
	} {
		nodes := []*Chain{clusteredChain(), clusteredChain(), clusteredChain(), clusteredChain()}
		now, messages := minute, 0
		for i := 0; now < minute+20*second; i++ {
			now += row.every
			from := nodes[i%len(nodes)]
			from.countLatestDemand(now)
			news, _ := from.set.Report(now)
			messages += len(news)
			for _, to := range nodes {
				if to != from && (row.loseEvery == 0 || i%row.loseEvery != 0) {
					to.set.Hear(now, now, news, nil)
				}
			}
		}
		if nodes[0].wantsPoll(now) != row.polls || messages > 30*len(nodes) {
			t.Errorf("%s: polls %v after %d messages", name, nodes[0].wantsPoll(now), messages)
		}
	}
}

func TestSavingsCountOnce(t *testing.T) {
	nodes := []*Chain{clusteredChain(), clusteredChain()}
	for _, c := range nodes {
		c.steadyUntil = 2 * minute
	}
	for i, c := range nodes {
		c.Credit(minute, Hit{Stamp: Stamp{Kind: Pinned}, Call: 63, Worth: 1})
		news, _ := c.set.Report(minute)
		nodes[1-i].set.Hear(minute, minute, news, nil)
	}
	if nodes[0].debt != -1 || nodes[1].debt != -1 {
		t.Errorf("debts of %v and %v, want -1", nodes[0].debt, nodes[1].debt)
	}
}

func TestReceivedNumbersAreBounded(t *testing.T) {
	for _, n := range []int64{math.MinInt64, -1, math.MaxInt64} {
		c, now := clusteredChain(), minute
		c.slots.wallClockOffset = 1
		for range 20 {
			now += second
			c.set.Hear(now, now, []wire.ChainNews{
				{Chain: 1, Gain: true, WarmUp: n},
				{Chain: 1, Saved: n},
				{Chain: 1, Seen: wire.Block{Number: 5, Hash: 5}, IsHead: true, Timestamp: n},
			}, nil)
		}
		if !c.wantsPoll(now) || c.wantsPoll(now+3*c.interval()) || c.debt < -maxReserve || c.debt > 0 || c.slots.sure {
			t.Errorf("%d: polls for %d ns, debt %v, %+v", n, c.steadyUntil-now, c.debt, c.slots)
		}
	}
}

func TestHintsAreRelayedAndDisplaceNoHead(t *testing.T) {
	from, to := clusteredChain(), clusteredChain()
	from.Observe(minute, View{}, "", jsonrpc.Subject{IsHead: true}, jsonrpc.Evidence{Number: 5, Hash: 5})
	for i := range uint64(2 * wire.MaxChainNews) {
		from.Observe(minute, View{}, "", jsonrpc.Subject{}, jsonrpc.Evidence{Hash: 100 + i})
	}
	news, _ := from.set.Report(minute)
	to.set.Hear(minute, minute, news, nil)
	if v := to.View(); v.Head.Number != 5 || v.Ends == 0 {
		t.Errorf("%+v", v)
	}
}

func TestNodeWithoutRequestsStopsUnpaidPolls(t *testing.T) {
	c := clusteredChain()
	for now := minute; now < 2*minute; now += second {
		c.set.Hear(now, now, []wire.ChainNews{{Chain: 1, Gain: true}}, nil)
		c.chargePoll(now)
	}
	if c.wantsPoll(2 * minute) {
		t.Errorf("it still polls with a debt of %v", c.debt)
	}
}
