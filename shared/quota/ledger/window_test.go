package ledger_test

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/quota"
)

// The slots of a sliding window rest at the nodes. The leader recalls them for other nodes' requests.

// reuse is the time after which a slot of a one-second window has become free and was reported so.
const reuse = second + 2*tick

func TestOneNodeUsesTheWholeWindow(t *testing.T) {
	cl, a, b, _ := threeNodes(t, window(12))
	equal(t, "admitted", a.burst(15), 12)
	equal(t, "the limit counts as lowered", cl.ledger.Lowering(), false)
	cl.run(second - tick)
	equal(t, "admitted within the same window", b.burst(1), 0)
	cl.run(4 * tick)
	equal(t, "admitted in the next window", b.burst(15), 12)
}

func TestWindowThatIsClosedWithoutALeaderStillRestsAtTheNodes(t *testing.T) {
	_, a, b := twoNodes(t, onDisconnect(window(10), quota.Closed))
	equal(t, "free slots", [2]int64{a.available(), b.available()}, [2]int64{5, 5})
}

func TestSlotsOfACrashedNodeCountAsJustUsed(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	b.burst(5)
	b.crash()
	cl.run(second / 2)
	equal(t, "admitted within the window", a.burst(10), 5)
	cl.run(reuse)
	equal(t, "admitted afterwards", a.burst(10), 10)
}

func TestSlotsAreRecalledFromNodesThatRespond(t *testing.T) {
	cl, a, b, _ := threeNodes(t, window(12))
	b.cut = true
	cl.run(second / 2)
	equal(t, "admitted", a.burst(12), 8)
}

func TestRecallTakesOnlyAsManySlotsAsAreNeeded(t *testing.T) {
	cl, a, b, c := threeNodes(t, window(12))
	a.burst(5)
	cl.run(tick)
	equal(t, "free slots at the other nodes", [2]int64{b.available(), c.available()}, [2]int64{3, 4})
}

func TestRecallEndsAtOnceWhenTheQueuedRequestTimesOut(t *testing.T) {
	_, a, b := twoNodes(t, window(10))
	a.burst(5)
	b.burst(5)
	b.report()
	a.wait(3)
	equal(t, "slots that the other node keeps meanwhile", b.last.Reserve/token, 2)
	a.giveUp()
	a.report()
	equal(t, "and afterwards", b.last.Reserve/token, 5)
}

// All slots are taken in these rows, so the question is which ones a node keeps when they become free.
func TestSlotsThatNodesKeepWhileRequestsWait(t *testing.T) {
	type load func(n *node)
	idle := func(*node) {}
	queued := func(cost int64) load { return func(n *node) { n.wait(cost) } }
	passing := func(cost int64) load { return func(n *node) { n.arrive(cost); n.reportUrgently() } }
	indebted := func(n *node) { n.overspend(1); passing(6)(n) }
	for _, row := range []struct {
		name  string
		loads [3]load
		want  [3]int64
	}{
		{"a request without max_wait recalls none", [3]load{passing(1), idle, idle}, [3]int64{4, 4, 4}},
		{"a queued request recalls its cost", [3]load{queued(1), idle, idle}, [3]int64{4, 3, 4}},
		{"also beside one without max_wait", [3]load{queued(1), idle, passing(1)}, [3]int64{4, 2, 4}},
		{"nodes with queues keep theirs", [3]load{queued(4), queued(1), queued(1)}, [3]int64{4, 4, 4}},
		{"unless a request costs more than its node owns", [3]load{queued(6), queued(1), queued(1)}, [3]int64{4, 2, 2}},
		{"of two such requests the first counts", [3]load{queued(6), queued(9), queued(1)}, [3]int64{4, 2, 2}},
		{"one that exceeds the window does not", [3]load{queued(13), queued(1), queued(1)}, [3]int64{4, 4, 4}},
		{"nor one without max_wait, which gives way", [3]load{passing(6), queued(1), queued(1)}, [3]int64{0, 4, 4}},
		{"a node in debt keeps its slots", [3]load{indebted, queued(1), queued(1)}, [3]int64{4, 4, 4}},
	} {
		cl, _, _, _ := threeNodes(t, window(12))
		for _, n := range cl.nodes {
			n.burst(4)
			n.report()
		}
		for i, n := range cl.nodes {
			row.loads[i](n)
		}
		var kept [3]int64
		for i, n := range cl.nodes {
			kept[i] = n.last.Reserve / token
		}
		equal(t, row.name, kept, row.want)
	}
}

func TestDebtOfANodeWhoseQueueIsHeldBackIsPaid(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	a.overspend(7)
	r := a.urgentReport()
	r.Patient = true // Its requests are still held back by a caller's pacer, so it names no costs.
	a.exchange(r)
	cl.deliver()
	equal(t, "free slots", [2]int64{a.available(), b.available()}, [2]int64{0, 3})
	equal(t, "debt", a.nextReport().Owed, 0)
}

func TestExpensiveQueuedRequestGetsSlotsBesideABusyNode(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	b.load = 20
	cl.run(second)
	a.wait(9)
	cl.run(reuse)
	equal(t, "admitted", a.admitted, 1)
}

func TestRequestThatCannotBePaidDoesNotBlockCheaperOnes(t *testing.T) {
	_, a, b := twoNodes(t, window(10))
	b.burst(5)
	b.report()
	a.arrive(8)
	a.reportUrgently()
	equal(t, "admitted at the other node", b.burst(2), 2)
}

func TestRequestGetsASlotThatBecomesFreeElsewhereWithinATick(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	b.burst(10)
	cl.run(second)
	a.arrive(1)
	a.reportUrgently()
	equal(t, "it may wait for the next tick", a.last.Wait > tick, true)
	cl.now += tick
	b.report()
	equal(t, "admitted", a.admitted, 1)
}

func TestRequestWaitsOnlyForSlotsThatAreBeingRecalled(t *testing.T) {
	for name, silence := range map[string]int64{"their node responds": 0, "their node is silent": second / 2} {
		cl, a, b := twoNodes(t, window(10))
		b.cut = silence > 0
		cl.run(silence)
		a.arrive(7)
		response, _ := a.send(a.urgentReport())
		equal(t, name, response.Lends, silence == 0)
	}
}

// A node that believes the window to be full refuses without asking the leader.
func TestNodeLearnsAtOnceThatSlotsAreFreeAgain(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	b.burst(5)
	cl.run(second / 2)
	a.burst(5)
	cl.run(second / 2)
	a.reportUrgently()
	equal(t, "free elsewhere", a.last.Spare, 0)
	cl.now += tick
	b.report()
	a.report()
	equal(t, "free elsewhere a tick later", a.last.Spare/token, 5)
}

// Next becomes the Retry-After of a refusal.
func TestTimeUntilASlotIsFreeElsewhere(t *testing.T) {
	for _, row := range []struct {
		name        string
		event       func(a, b *node)
		least, most int64 // milliseconds, half a second later
	}{
		{"no slot is taken", func(_, _ *node) {}, 0, 0},
		{"another node has taken one", func(_, b *node) { b.burst(1) }, 520, 530},
		{"only this node has", func(a, _ *node) { a.burst(1) }, 0, 0},
		{"the other node is silent, and will not return it", func(_, b *node) { b.burst(1); b.report(); b.cut = true }, 0, 0},
	} {
		cl, a, b, _ := threeNodes(t, window(12))
		row.event(a, b)
		cl.run(second / 2)
		a.reportUrgently()
		between(t, row.name, (a.last.Next+ms-1)/ms, row.least, row.most)
	}
}

func TestSharesOfAFastWindowFollowDemandAtOnce(t *testing.T) {
	for _, row := range []struct {
		name        string
		loads       [2]int64
		least, most int64 // the first node's slots
	}{
		{"within the limit", [2]int64{600, 0}, 800, 830},
		{"overload leaves an idle node an eighth", [2]int64{3000, 0}, 865, 880},
		{"overload at both", [2]int64{3000, 1000}, 680, 695},
	} {
		cl, a, b := twoNodes(t, window(1000))
		a.load, b.load = row.loads[0], row.loads[1]
		a.fixDemand(a.load)
		b.fixDemand(b.load)
		cl.run(4 * tick)
		between(t, row.name, a.last.Standby/token, row.least, row.most)
	}
}

func TestQueuesOnAllNodesUseEveryWindowFully(t *testing.T) {
	cl, a, b, c := threeNodes(t, window(10))
	for _, n := range cl.nodes {
		n.wait(slices.Repeat([]int64{1}, 30)...)
	}
	cl.run(3*reuse + second/2)
	equal(t, "admitted in four windows", a.admitted+b.admitted+c.admitted, 40)
}
