package ledger_test

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/quota"
)

// The tokens of a thin limit earn in the pool and rest at the nodes as stock.

func TestWhichLimitsAreThin(t *testing.T) {
	slowWindow := window(600)
	slowWindow.Window, slowWindow.Den = 60*second, 60
	for _, row := range []struct {
		name   string
		params quota.Params
		want   bool
	}{
		{"a large rate limit", large, false},
		{"a burst of four for each node", thin, true},
		{"requests reserve estimates", estimating(large), true},
		{"a plan that refills in a minute", costing(bucket(10, 600), 1), true},
		{"a rate limit that refills in a minute", bucket(10, 600), false},
		{"a plan that refills in two seconds", costing(bucket(50, 100), 1), false},
		{"a plan of a thousand requests a second", costing(bucket(1000, 60000), 1), false},
		{"a slow plan that is closed without a leader", onDisconnect(costing(bucket(10, 600), 1), quota.Closed), false},
		{"a plan that earns nothing", costing(bucket(0, 600), 1), false},
		{"a sliding window of a minute", slowWindow, false},
	} {
		cl, _, _ := twoNodes(t, row.params)
		equal(t, row.name, cl.status().Thin, row.want)
	}
}

func TestLoneNodeKeepsItsOrdinaryShareForAnExpensiveRequest(t *testing.T) {
	cl, a := oneNode(t, large)
	a.wait(1900, 1900)
	equal(t, "thin", cl.status().Thin, false)
}

func TestOneNodeSpendsTheStockOfAll(t *testing.T) {
	_, a, _ := twoNodes(t, thin)
	equal(t, "admitted of the burst of 8", a.burst(10), 8)
}

func TestRequestThatNeedsTheStockOfAllIsServed(t *testing.T) {
	_, a, _ := twoNodes(t, thin)
	equal(t, "admitted", a.request(8), true)
}

func TestStockServesRequestsWhileTheLeaderStalls(t *testing.T) {
	_, a, _ := twoNodes(t, thin)
	a.cut = true
	equal(t, "admitted", a.burst(4), 3)
}

func TestStockReturnsToThePoolWhenTooManyNodesJoin(t *testing.T) {
	cl, a, b := twoNodes(t, bucket(2, 5))
	equal(t, "stock on two nodes", a.available()+b.available(), 4)
	cl.join("c")
	cl.run(second)
	equal(t, "stock on three nodes", a.available()+b.available(), 0)
}

func TestTokensStayInThePoolAfterAShortage(t *testing.T) {
	cl, a, b := twoNodes(t, bucket(20, 10))
	a.burst(11)
	cl.run(8 * tick)
	equal(t, "stock after 0.4 s", b.available(), 0)
	cl.run(4 * tick)
	between(t, "stock after 0.6 s", b.available(), 3, 4)
}

func TestStockIsRefilled(t *testing.T) {
	plan := costing(bucket(10, 100), 1)
	for _, row := range []struct {
		name     string
		spent    int64
		after    int64
		refilled bool
	}{
		{"half of it, with the next report", 19, tick, true},
		{"one token, not with a response of its own", 1, tick, false},
		{"one token, with the next renewal", 1, 4 * tick, true},
	} {
		cl, a, _ := twoNodes(t, plan)
		full := a.available()
		a.reportUrgently()
		a.burst(row.spent)
		cl.run(row.after)
		equal(t, row.name, a.available() == full, row.refilled)
	}
}

func TestRequestWaitsForARecallOnlyIfThatCanPayIt(t *testing.T) {
	for _, row := range []struct {
		name  string
		event func(cl *cluster, a, b *node)
		cost  int64
		want  bool
	}{
		{"the other node has stock", func(*cluster, *node, *node) {}, 7, true},
		{"all tokens together are too few", func(_ *cluster, _, b *node) { b.burst(2); b.exchange(b.nextReport()) }, 8, false},
		{"the other node is on its standby share", func(cl *cluster, a, b *node) {
			b.cut = true
			cl.run(3 * second / 2)
			a.burst(8)
			cl.run(second / 2)
		}, 2, false},
	} {
		cl, a, b := twoNodes(t, thin)
		row.event(cl, a, b)
		a.arrive(row.cost)
		response, _ := a.send(a.urgentReport())
		equal(t, row.name, response.Lends, row.want)
	}
}

func TestNodeLearnsAtOnceThatARecallHasFailed(t *testing.T) {
	_, a, b := twoNodes(t, thin)
	b.burst(3) // The leader still counts on this stock.
	a.arrive(8)
	a.reportUrgently()
	a.report()
	equal(t, "the request still waits", a.last.Lends, false)
}

func TestRefundGoesToARequestThatHasJustBeenRefused(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		want   int64
	}{
		{"with estimates the request waits for refunds", estimating(thin), 1},
		{"without them it has given up, and the tokens stay in the pool", thin, 0},
	} {
		_, a, b := twoNodes(t, row.params)
		b.request(8)
		b.report()
		a.arrive(2)
		a.reportUrgently()
		b.refund(2)
		b.report()
		equal(t, row.name, a.admitted, row.want)
	}
}

// drained has three nodes, no stock and an empty pool that earns ten tokens a second.
func drained(t *testing.T) (cl *cluster, a, b, c *node) {
	cl, a, b, c = threeNodes(t, onDisconnect(bucket(10, 10), quota.Closed))
	c.burst(10)
	c.report()
	return cl, a, b, c
}

func TestQueuesTakeTurnsHoweverOftenTheyReport(t *testing.T) {
	cl, a, b, _ := drained(t)
	queue := slices.Repeat([]int64{1}, 30)
	a.wait(queue...)
	b.wait(queue...)
	for range 40 {
		a.reportUrgently()
		a.reportUrgently()
		cl.run(tick)
	}
	equal(t, "admitted at the node that reports often", a.admitted, 10)
	equal(t, "admitted at the other", b.admitted, 10)
}

func TestPoolSavesUpForAQueuedRequest(t *testing.T) {
	cl, a, b, _ := drained(t)
	a.wait(8, 1)
	b.load = 20
	cl.run(14 * tick)
	equal(t, "cheaper requests that overtake it", a.admitted+b.admitted, 0)
	equal(t, "tokens saved", cl.poolTokens(), 7)
	cl.run(2 * tick)
	equal(t, "admitted once the pool has earned its cost", a.admitted, 1)
}

func TestPoolDoesNotSaveUpInVain(t *testing.T) {
	for name, event := range map[string]func(a *node){
		"the request costs more than the burst": func(a *node) { a.wait(11) },
		"the node has fallen silent":            func(a *node) { a.wait(9); a.cut = true },
		"the request has timed out":             func(a *node) { a.wait(9); a.giveUp() },
	} {
		cl, a, b, _ := drained(t)
		event(a)
		cl.run(second / 2)
		equal(t, name+": admitted at another node", b.burst(5), 5)
	}
}

func TestNodeWithoutAQueueKeepsNoPlaceInLine(t *testing.T) {
	cl, a, b, c := drained(t)
	a.wait(2)
	b.report()
	c.wait(2)
	b.wait(2)
	cl.run(8 * tick)
	equal(t, "admitted at a, b and c", [3]int64{a.admitted, b.admitted, c.admitted - 10}, [3]int64{1, 0, 1})
}

func TestDebtIsPaidBeforeTheNodesNextRequest(t *testing.T) {
	cl, a, _, _ := drained(t)
	a.overspend(3)
	cl.run(6 * tick)
	equal(t, "balance after 0.3 s", a.lease.Bucket().Balance(cl.now), 0)
	equal(t, "tokens in the pool", cl.poolTokens(), 0)
}

func TestGrantOnItsWayIsNotRepeated(t *testing.T) {
	for _, row := range []struct {
		name     string
		deadline int64
		costs    []int64
	}{
		{"a queued request", distant, []int64{2}},
		{"a cheap request behind one that cannot be paid", 0, []int64{9, 2}},
	} {
		cl, a, _ := twoNodes(t, onDisconnect(thin, quota.Closed))
		a.deaf = true
		a.arriveUntil(row.deadline, row.costs...)
		for range 3 {
			a.reportUrgently()
		}
		equal(t, row.name+": tokens in the pool", cl.poolTokens(), 6)
	}
}

func TestGrantCoversARequestWhoseNodeSpendsItsTokensMeanwhile(t *testing.T) {
	_, a, b := twoNodes(t, onDisconnect(bucket(1, 11), quota.Closed))
	b.burst(2)
	b.report()
	a.arrive(3)
	late, _ := a.send(a.urgentReport())
	a.giveUp()
	a.receive(late) // The node now has three tokens.
	a.arrive(5)
	response, _ := a.send(a.urgentReport())
	a.arrive(3)
	a.receive(response)
	equal(t, "admitted", a.admitted, 2)
}
