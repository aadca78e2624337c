package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// An edit changes a limit while nodes hold parts of the old one.

func TestLoweredLimitIsInForceWithinAFewTicks(t *testing.T) {
	for name, lower := range map[string]quota.Params{
		"the rate by a hundredth": bucket(990, 2000),
		"the burst":               bucket(1000, 200),
	} {
		cl, a, b := twoNodes(t, large)
		cl.edit(lower)
		equal(t, name+": pending at first", cl.ledger.Lowering(), true)
		cl.run(4 * tick)
		equal(t, name+": pending afterwards", cl.ledger.Lowering(), false)
		a.load, b.load = 2000, 2000 // The provider checks the new limit.
		cl.run(10 * second)
	}
}

func TestNodeKeepsLittleOfALoweredBurstBesideASilentNode(t *testing.T) {
	cl, a, b := twoNodes(t, large)
	b.cut = true
	cl.edit(bucket(1000, 400))
	cl.run(second)
	between(t, "its capacity", a.held().Capacity/token, 20, 60)
}

// A deposed leader reads the raised limit too.
func TestRaisedLimitWaitsForTheRenewalOfTheLock(t *testing.T) {
	for name, higher := range map[string]quota.Params{"rate": bucket(2000, 2000), "burst": bucket(1000, 4000)} {
		cl, a := oneNode(t, large)
		cl.now += ms
		cl.ledger.Configure(cl.now, higher)
		equal(t, name+": a response", a.exchange(a.urgentReport()), false)
	}
}

func TestSlotsThatAreAddedToAWindowAreFreeAtOnce(t *testing.T) {
	cl, a, _ := twoNodes(t, window(10))
	a.burst(10)
	cl.edit(window(16))
	cl.run(2 * tick)
	equal(t, "admitted", a.burst(10), 6)
}

func TestStandbySharesFollowASmallRaiseExactly(t *testing.T) {
	perMinute := func(requests uint64) quota.Params { return quota.Params{Num: requests, Den: 60, Burst: 2, Hold: hold} }
	cl, a, b := twoNodes(t, perMinute(100))
	cl.edit(perMinute(101))
	cl.run(second)
	equal(t, "tokens without a leader", [2]int64{a.last.Standby, b.last.Standby}, [2]int64{token, token})
}

func TestThinLimitThatIsRaisedGetsOrdinaryShares(t *testing.T) {
	cl, a, b := twoNodes(t, thin)
	cl.edit(large)
	a.load = 600
	cl.run(2 * second)
	equal(t, "a node still has a standby share", a.pooled() || b.pooled(), false)
	a.cut, a.refused = true, 0
	cl.run(4 * second)
	equal(t, "refused without a leader", a.refused, 0)
	withheld, _ := cl.ledger.Withheld("a")
	equal(t, "withheld for the node", withheld, a.held())
}

// Tokens of an ordinary share do not expire with a loan. So none may be granted while a silent node
// can still take its standby share back from the pool.
func TestOrdinarySharesWaitForTheLastLoan(t *testing.T) {
	cl, a, b := twoNodes(t, thin)
	b.cut = true
	cl.edit(bucket(20, 80))
	c := cl.join("c")
	cl.run(second / 2)
	equal(t, "the new node's share", c.held(), quota.Holding{})
	equal(t, "admitted at the old node, which still borrows", a.burst(4), 4)
	cl.run(second)
	equal(t, "the new node has a share after the loan", c.share() > 0, true)
}

func TestNodeStaysPooledUntilItHasGivenUpItsStandbyShare(t *testing.T) {
	cl, a, _ := twoNodes(t, thin)
	cl.stall()
	cl.edit(bucket(2, 80))
	cl.run(second)
	equal(t, "standby tokens that the leader counts on", cl.status().Accounts[0].Standby, a.last.Standby)
}

func TestFirstOrdinaryResponseIsRepeatedUntilItArrives(t *testing.T) {
	cl, a, _ := twoNodes(t, onDisconnect(thin, quota.Closed))
	cl.edit(bucket(2, 80))
	for range 6 {
		response, ok := a.send(a.nextReport())
		equal(t, "an ordinary response", ok && response.Stamp == 0, true)
	}
}

func TestLoanThatExceedsALoweredBurstDoesNotBecomeAShare(t *testing.T) {
	cl, a, b := twoNodes(t, onDisconnect(estimating(bucket(10, 100)), quota.Closed))
	a.arrive(50)
	a.send(a.urgentReport()) // The grant is lost.
	cl.edit(onDisconnect(bucket(10, 20), quota.Closed))
	b.reportUrgently()
	equal(t, "the node without a loan is pooled", b.pooled(), false)
	a.exchange(a.urgentReport())
	equal(t, "admitted from the loan", a.admitted, 0)
}

func TestBucketBecomesAWindow(t *testing.T) {
	for name, before := range map[string]quota.Params{"ordinary": bucket(100, 100), "thin": bucket(100, 10)} {
		t.Run(name, func(t *testing.T) {
			cl, a, b := twoNodes(t, before)
			for _, n := range cl.nodes {
				n.fixDemand(0) // The pool lends nothing for the rate that this burst would imply.
				n.burst(100)
			}
			cl.edit(window(100))
			cl.run(second / 2)
			equal(t, "the nodes' window", [2]int64{a.last.Window, b.last.Window}, [2]int64{second, second})
			between(t, "admitted after half a window, as the bucket would have earned", a.burst(100), 35, 50)
			cl.run(reuse)
			equal(t, "admitted in the next window", a.burst(120), 100)
		})
	}
}

func TestWindowBecomesABucketOnlyWhenItsSlotsAreFree(t *testing.T) {
	for name, event := range map[string]func(b *node){
		"a node has taken slots": func(*node) {},
		"that node has crashed":  (*node).crash,
	} {
		cl, a, b := twoNodes(t, window(10))
		b.burst(10)
		event(b)
		cl.edit(bucket(100, 100))
		cl.run(second - tick)
		equal(t, name+": admitted within the window", a.burst(1), 0)
		cl.run(second)
		equal(t, name+": the window afterwards", cl.status().Window, 0)
		equal(t, name+": admitted afterwards", a.burst(20), 20)
	}
}

func TestOldShapeServesWhileANodeCannotBeDrained(t *testing.T) {
	for name, event := range map[string]func(cl *cluster){
		"the node is silent":            func(cl *cluster) { cl.run(3 * second) },
		"a new leader has not heard it": func(cl *cluster) { cl.takeOver(ledger.Takeover{}); cl.run(second) },
	} {
		cl, a, b := twoNodes(t, bucket(100, 100))
		b.cut = true
		event(cl)
		cl.edit(window(100))
		a.load = 20
		cl.run(2 * second)
		equal(t, name+": refused at the other node", a.refused, 0)
		equal(t, name+": its window", a.last.Window, 0)
	}
}

func TestLowerRateAppliesWhileTheNewShapeWaits(t *testing.T) {
	cl, a, b := twoNodes(t, bucket(100, 100))
	b.cut = true
	cl.run(3 * second)
	cl.edit(window(40))
	cl.run(second)
	between(t, "the connected node's share", a.share(), 0, 40)
}

func TestNewLeaderLearnsTheShapeInForceFromTheNodes(t *testing.T) {
	ordinary := quota.Report{Received: quota.Sum{Rate: 5 * quota.PerSecond, Capacity: 5 * quota.Token}}
	standbyOnly := quota.Report{Stamp: -1, Standby: 5 * quota.Token}
	slots := ordinary
	slots.Stamp, slots.Window = -1, second
	for _, row := range []struct {
		name          string
		first, second quota.Report
		window        int64
		secondDrops   bool
	}{
		{"both hold shares of the old bucket", ordinary, ordinary, 0, false},
		{"one has only a standby share of it", standbyOnly, quota.Report{}, 0, false},
		{"neither holds anything", quota.Report{}, quota.Report{}, second, false},
		{"the second contradicts the first", slots, ordinary, second, true},
	} {
		cl := newCluster(t, window(20))
		for _, id := range []string{"a", "b", "silent"} {
			cl.join(id)
		}
		cl.takeOver(ledger.Takeover{})
		cl.claim("a", row.first)
		equal(t, row.name+": the second must drop its share", cl.claim("b", row.second).Drop, row.secondDrops)
		equal(t, row.name+": the window", cl.status().Window, row.window)
	}
}

func TestNodeThatWasGivenUpDoesNotBringTheOldShapeBack(t *testing.T) {
	cl := newCluster(t, window(20))
	cl.join("a")
	cl.claim("a", quota.Report{Received: quota.Sum{Rate: 5 * quota.PerSecond}})
	equal(t, "the window", cl.status().Window, second)
	equal(t, "its free slots", cl.poolTokens(), 20)
}
