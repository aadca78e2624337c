package ledger_test

import (
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/quota"
)

// A node that hears no leader for a second takes its standby share back. The pool must have stopped
// using the share by then.

func TestCutOffNodeAndPoolNeverUseTheSameShare(t *testing.T) {
	for name, p := range map[string]quota.Params{"thin bucket": bucket(10, 10), "sliding window": window(10)} {
		t.Run(name, func(t *testing.T) {
			cl, a, b := twoNodes(t, p)
			a.load, b.load = 40, 40
			cl.run(second)
			b.cut = true
			cl.run(3 * second)
			a.admitted, b.admitted = 0, 0
			cl.run(4 * second)
			between(t, "admitted at the connected node", a.admitted, 16, 21)
			between(t, "admitted at the cut-off node", b.admitted, 16, 21)
			withheld, _ := cl.ledger.Withheld("b")
			equal(t, "withheld for it", withheld, quota.Holding{Rate: p.Rate() / 2, Capacity: 5 * token})
		})
	}
}

func TestStatusShowsTheEndOfALoanWithoutATick(t *testing.T) {
	cl, _, _ := twoNodes(t, thin)
	equal(t, "the pool's rate", cl.status().Earning, thin.Rate())
	cl.now += second
	equal(t, "the pool's rate after a second of silence", cl.status().Earning, 0)
}

func TestStandbySharesOfASmallLimitFollowUsage(t *testing.T) {
	for name, p := range map[string]quota.Params{"fast thin bucket": bucket(200, 10), "slow sliding window": window(10)} {
		cl, a, _ := twoNodes(t, p)
		a.load = int64(p.Num)
		cl.run(tick)
		equal(t, name+": share after one tick of traffic", a.last.Standby/token, 5)
		cl.run(10 * second)
		equal(t, name+": share after ten seconds", a.last.Standby/token, 9)
	}
}

func TestSizeOfStandbyShares(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		want   int64
	}{
		{"a bucket is divided exactly", bucket(2, 5), 5 * token / 2},
		{"a window is divided in whole requests", window(5), 2 * token},
		{"a window that is smaller than a usual request goes to one node", costing(window(5), 10), 5 * token},
	} {
		_, a, _ := twoNodes(t, row.params)
		equal(t, row.name, a.last.Standby, row.want)
	}
}

func TestNodesThatWouldRefuseAllWithoutALeader(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		leaves bool // the third node
		want   string
	}{
		{"a request for each node", bucket(1, 3), false, ""},
		{"two requests for three nodes", bucket(1, 2), false, "c"},
		{"the third node has left", bucket(1, 2), true, ""},
		{"ordinary shares", large, false, ""},
		{"closed without a leader on purpose", onDisconnect(bucket(1, 2), quota.Closed), false, ""},
		{"a window of 0 refuses all anyway", quota.Params{Window: second, Slots: 1}, false, ""},
	} {
		cl, _, _, c := threeNodes(t, row.params)
		if row.leaves {
			c.leave()
		}
		equal(t, row.name, strings.Join(cl.ledger.NodesWithoutStandby(), ","), row.want)
	}
}

func TestSlotsThatWereReturnedBeforeAnOutageCountAsUsed(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	a.arrive(10)
	a.exchange(a.urgentReport())
	a.giveUp()
	cl.sendNews()
	delayed := b.urgentReport() // It returns five free slots.
	b.cut = true
	cl.run(second + reuse)
	equal(t, "admitted from the standby share", b.burst(5), 5)
	b.cut = false
	b.exchange(delayed)
	b.reportUrgently()
	equal(t, "admitted at the other node", a.burst(10), 5)
}

// The node has earned and spent tokens in the same capacity since.
func TestStockThatWasReturnedBeforeAnOutageIsDropped(t *testing.T) {
	cl, a, b := twoNodes(t, bucket(10, 8))
	a.arrive(8)
	a.exchange(a.urgentReport())
	a.giveUp()
	cl.sendNews()
	b.urgentReport() // It returns three tokens, and is lost.
	b.cut = true
	cl.run(18 * second / 10)
	a.burst(8)
	b.burst(8)
	b.cut = false
	b.report()
	equal(t, "admitted at the other node", a.burst(8), 0)
}

func TestStampThatProvesNothingLendsNoShare(t *testing.T) {
	for name, stamp := range map[string]func(cl *cluster, b *node) int64{
		"older than a second": func(_ *cluster, b *node) int64 { return b.last.Stamp },
		"never sent":          func(cl *cluster, _ *node) int64 { return cl.now },
	} {
		cl, _, b := twoNodes(t, thin)
		b.cut = true
		cl.run(3 * second / 2)
		b.cut = false
		r := b.urgentReport()
		r.Stamp, r.Standby = stamp(cl, b), 4*token
		cl.ledger.Report(cl.now, b.ID, b.Incarnation, r)
		equal(t, name+": the pool uses the share", cl.status().Accounts[1].Sublet, false)
	}
}

func TestStampOfThePreviousProcessLendsNoShare(t *testing.T) {
	cl, _, b := twoNodes(t, thin)
	old := b.last.Stamp
	b.restart()
	cl.now += tick
	cl.tick()
	for range 2 {
		b.exchange(b.nextReport())
	}
	r := b.nextReport()
	r.Stamp = old
	b.send(r)
	equal(t, "the pool uses the share", cl.status().Accounts[1].Sublet, false)
}

// The node may have received the larger share just after its report left.
func TestLargerShareIsWithheldAlthoughAnOlderReportLacksIt(t *testing.T) {
	cl, a, b := twoNodes(t, window(8))
	b.leave()
	first, crossing := a.urgentReport(), a.urgentReport()
	cl.now += ms
	cl.tick()
	a.exchange(first)
	equal(t, "its standby share", a.last.Standby/token, 8)
	cl.join("d").report()
	a.send(crossing)
	equal(t, "the standby share that the leader counts on", cl.status().Accounts[0].Standby/token, 8)
}

func TestNodeThatMayBeOnStandbyGetsNothingFromThePool(t *testing.T) {
	for name, p := range map[string]quota.Params{"thin bucket": bucket(120, 9), "sliding window": window(12)} {
		cl, a, b, c := threeNodes(t, p)
		a.burst(8)
		b.deaf = true // Its reports arrive, but confirm no new stamp.
		cl.run(second)
		before := cl.status().Accounts[1].Granted
		c.leave()
		b.arriveUntil(distant, 5)
		cl.run(2 * second)
		b.giveUp()
		cl.run(second)
		equal(t, name+": granted", cl.status().Accounts[1].Granted, before)
	}
}

func TestNodeThatIsBackFromStandbyKeepsTokensOnlyIfTheLimitHasStock(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		want   int64
	}{{"with stock", thin, 4}, {"without", bucket(120, 10), 0}} {
		cl, _, b := twoNodes(t, row.params)
		b.cut = true
		cl.run(3 * second / 2)
		b.cut = false
		response, _ := b.send(b.nextReport())
		equal(t, row.name, response.Reserve/token, row.want)
	}
}

// overbook lets a borrow b's part of the limit. The grant is delayed until b has taken its standby
// share back, so both have the same capacity.
func overbook(t *testing.T, p quota.Params) (cl *cluster, a, b *node) {
	cl, a, b = twoNodes(t, p)
	a.arrive(p.Burst)
	a.exchange(a.urgentReport())
	cl.sendNews()
	a.exchange(a.urgentReport())
	a.deaf = true
	b.reportUrgently()
	b.cut = true
	cl.run(second + tick)
	return cl, a, b
}

func TestDelayedGrantIsUselessOnceItsOwnerIsOnStandby(t *testing.T) {
	for name, p := range map[string]quota.Params{"thin bucket": bucket(10, 10), "sliding window": window(10)} {
		_, a, _ := overbook(t, p)
		a.deaf = false
		a.exchange(a.urgentReport())
		equal(t, name+": admitted", a.admitted, 0)
		equal(t, name+": lifetime of the loan", a.last.Life, 0)
	}
}

func TestDelayedGrantStaysUselessWhenItsOwnerReturns(t *testing.T) {
	cl, a, b := overbook(t, window(10))
	cl.run(reuse)
	b.burst(5)
	b.cut = false
	b.reportUrgently()
	b.reportUrgently()
	a.deaf = false
	a.exchange(a.urgentReport())
	equal(t, "admitted", a.admitted, 0)
}

func TestPoolLendsAgainAfterAnOverbooking(t *testing.T) {
	t.Run("a bucket at once", func(t *testing.T) {
		_, a, b := overbook(t, bucket(10, 10))
		b.cut = false
		b.reportUrgently()
		b.reportUrgently()
		a.deaf = false
		a.reportUrgently()
		between(t, "lifetime of a loan", a.last.Life, second/2, second)
	})
	t.Run("a window once its slots are free, also beside a silent node", func(t *testing.T) {
		cl, a, _ := overbook(t, window(10))
		a.crash()
		c := cl.join("c")
		cl.run(4 * second)
		between(t, "lifetime of a loan", c.last.Life, second/2, second)
	})
}

// stall lets all nodes report without confirming any response in time.
func (cl *cluster) stall() {
	for _, n := range cl.nodes {
		n.deaf = true
	}
	cl.run(second + tick)
}

func TestSharesWhileTheLeaderIsTooSlowToMoveThem(t *testing.T) {
	for _, row := range []struct {
		name        string
		edit        quota.Params
		least, most float64 // the rate that a node is to keep
	}{
		{"they stay although a node has joined", thin, 1, 1},
		{"a lowered limit applies", bucket(1, 8), 0.3, 0.4},
		{"on_disconnect: closed applies", onDisconnect(thin, quota.Closed), 0, 0},
		{"a burst that allows ordinary shares applies", bucket(2, 100), 0.1, 0.7},
	} {
		cl, a, _ := twoNodes(t, thin)
		cl.stall()
		c := cl.join("c")
		c.exchange(c.nextReport())
		c.send(c.nextReport())
		cl.edit(row.edit)
		response, _ := a.send(a.urgentReport())
		between(t, row.name, float64(response.TargetRate)/quota.PerSecond, row.least, row.most)
	}
}

func TestTokensThatAnExpiredShareEarnedWhileTheLeaderSlept(t *testing.T) {
	small := bucket(1, 3) // A lone node has all of it.
	for _, row := range []struct {
		name         string
		params, edit quota.Params
		want         int64
	}{
		{"go to the pool", small, small, 3},
		{"do not if the node goes on without a leader", onDisconnect(small, quota.Open), small, 0},
		{"do not if the limit was lowered", bucket(2, 3), small, 0},
		{"a window earns none", window(3), window(3), 0},
	} {
		cl, a := oneNode(t, row.params)
		a.wait(slices.Repeat([]int64{1}, 3)...)
		cl.edit(row.edit)
		cl.now += 6 * hold
		cl.tick()
		equal(t, row.name, cl.poolTokens(), row.want)
	}
}
