package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// Messages are most of a controller's work, so it responds only if the node has something to learn.
// But no request may wait for a response that is left out.

func TestResponsesToAQuietNode(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		used   int64 // by the other node, just before
		want   int64 // in one second
	}{
		{"an ordinary share is renewed twice a second", large, 0, 2},
		{"a standby share five times", thin, 0, 5},
		{"also without stock", onDisconnect(thin, quota.Closed), 0, 5},
		{"also while the empty bucket refills", onDisconnect(thin, quota.Closed), 8, 5},
		{"also of a sliding window", window(10), 0, 5},
	} {
		cl, a, b := twoNodes(t, row.params)
		b.burst(row.used)
		before := a.responses
		cl.run(second)
		equal(t, row.name, a.responses-before, row.want)
	}
}

func TestFullWindowCostsNoFurtherResponses(t *testing.T) {
	cl, a, b := twoNodes(t, window(10))
	a.burst(5)
	b.burst(5)
	cl.run(4 * tick)
	before := a.responses
	cl.run(12 * tick)
	equal(t, "responses", a.responses-before, 3)
}

func TestWaitingRequestAlwaysGetsAResponse(t *testing.T) {
	for name, p := range map[string]quota.Params{"ordinary": large, "thin": thin, "window": window(10)} {
		_, a, _ := twoNodes(t, p)
		equal(t, name+": urgent report", a.exchange(a.urgentReport()), true)
		r := a.nextReport()
		r.Patient = true // Its requests are still held back by a caller's pacer, so it names no costs.
		equal(t, name+": report of a queue", a.exchange(r), true)
		equal(t, name+": report without requests", a.report(), false)
	}
}

func TestLostGrantIsSentAgainAfterARoundTrip(t *testing.T) {
	for _, row := range []struct {
		name   string
		params quota.Params
		cost   int64
	}{
		{"ordinary", costing(large, 1), 500},
		{"thin", onDisconnect(thin, quota.Closed), 2},
	} {
		t.Run(row.name, func(t *testing.T) {
			cl, _, _, c := threeNodes(t, row.params)
			c.fixDemand(0)
			c.arrive(row.cost)
			c.send(c.urgentReport())
			c.giveUp() // Without max_wait, a request may time out before the grant counts as lost.
			cl.now += quota.Delay
			equal(t, "a response while the grant may be on its way", c.report(), false)
			cl.now += 4 * quota.Delay
			c.exchange(c.nextReport())
			c.arrive(row.cost)
			equal(t, "admitted from the grant", c.admitted, 1)
		})
	}
}

func TestNoiseInDemandMovesNoShare(t *testing.T) {
	cl, a, b := twoNodes(t, large)
	a.load, b.load = 300, 300
	cl.run(3 * second)
	before := a.share()
	for _, load := range []int64{303, 298, 302, 297} {
		a.load = load
		cl.run(tick)
		equal(t, "share", a.share(), before)
	}
}

// The tokens of a grant leave their capacity at the node until it reports. A pool that is nearly
// full cannot earn meanwhile.
func TestNodeConfirmsAGrantAtOnceOnlyIfThePoolWouldOverflow(t *testing.T) {
	for _, row := range []struct {
		name       string
		used, cost int64
		want       bool
	}{
		{"full pool", 0, 1, true},
		{"half-empty pool", 4, 1, false},
		{"full pool that grants nothing", 0, 9, false},
	} {
		cl, a, b := twoNodes(t, onDisconnect(thin, quota.Closed))
		b.burst(row.used)
		cl.run(tick)
		a.arrive(row.cost)
		response, _ := a.send(a.urgentReport())
		equal(t, row.name, response.Now, row.want)
	}
}

func TestNewNodeOwnsItsStandbyShareWithoutWaitingForATick(t *testing.T) {
	cl, _, b := twoNodes(t, thin)
	b.leave()
	c := cl.join("c")
	c.report()
	equal(t, "its share", c.share(), 1)
}

func TestStandbyShareMovesToANewNodeWithinATick(t *testing.T) {
	for name, p := range map[string]quota.Params{
		"with stock":    bucket(3, 9),
		"without stock": bucket(120, 9),
	} {
		cl, a, b := twoNodes(t, p)
		c := cl.join("c")
		c.report()
		a.report()
		b.report()
		c.report()
		equal(t, name+": its tokens without a leader", c.last.Standby, 3*token)
	}
}

func TestNewsReachesOnlyNodesThatCanUseIt(t *testing.T) {
	for _, row := range []struct {
		name  string
		event func(cl *cluster, b *node)
		want  bool
	}{
		{"a node whose stock is recalled", func(*cluster, *node) {}, true},
		{"the node has just learned it from a response", func(_ *cluster, b *node) { b.exchange(b.nextReport()) }, false},
		{"the node has been silent for half a second", func(cl *cluster, _ *node) { cl.now += second / 2 }, false},
		{"the node has restarted", func(_ *cluster, b *node) { b.restart() }, false},
		{"the leader has been deposed", func(_ *cluster, b *node) {
			r := b.nextReport()
			r.Term += 1 << 32
			b.send(r)
		}, false},
	} {
		cl, a, b := twoNodes(t, thin)
		a.arrive(7)
		a.exchange(a.urgentReport())
		row.event(cl, b)
		sent := false
		cl.ledger.News(cl.now, func(id string, _ quota.Answer) { sent = sent || id == "b" })
		equal(t, row.name, sent, row.want)
	}
}

// A node decides by Pace whether a request can be served within its max_wait.
func TestRateThatIsLeftForWaitingRequests(t *testing.T) {
	slowWindow := window(100)
	slowWindow.Num = 80 // The rate of a window only divides its slots.
	for _, row := range []struct {
		name   string
		params quota.Params
		want   int64
	}{
		{"a bucket less the other node's traffic, but not its own", bucket(100, 200), 80},
		{"a whole window, because the other node's use shows in the free slots", slowWindow, 100},
	} {
		cl, a, b := twoNodes(t, row.params)
		a.load, b.load = 10, 20
		cl.run(10 * second) // The nodes average such low demand over 2 s, so less than 1% of it is missing by then.
		equal(t, row.name, a.last.Pace/quota.PerSecond, row.want)
	}
}
