package ledger_test

import (
	"fmt"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// The leader stores a bound of each node's share before it grants the share. The next leader then
// withholds only that bound for a silent node.

// storeBound does for one node what the leader does once a write has succeeded.
func (cl *cluster) storeBound(n *node) ledger.Bound {
	b := cl.ledger.Bound(cl.now, n.ID, false)
	cl.ledger.Allow(n.ID, b)
	return b
}

// joinUnstored adds a node for which no bound is stored yet.
func (cl *cluster) joinUnstored(id string) *node {
	n := cl.join(id)
	cl.ledger.Allow(id, ledger.Bound{})
	return n
}

func TestNodeOnlyBorrowsUntilItsBoundIsStored(t *testing.T) {
	for name, p := range map[string]quota.Params{"ordinary": large, "thin": thin} {
		t.Run(name, func(t *testing.T) {
			cl, _ := oneNode(t, p)
			b := cl.joinUnstored("b")
			cl.run(second)
			equal(t, "its share", b.share(), 0)
			equal(t, "admitted", b.burst(2), 2)
			equal(t, "room that it keeps for a rate", b.last.Reserve, 0)
			bound := cl.storeBound(b)
			equal(t, "the bound has room for an ordinary share", bound.Usual > 0, p == large)
			cl.run(second)
			between(t, "its share once the bound is stored", b.share(), 0.4*float64(p.Num), 0.5*float64(p.Num))
		})
	}
}

func TestQueueGetsNoRoomWithoutAStoredBound(t *testing.T) {
	cl, _ := oneNode(t, large)
	b := cl.joinUnstored("b")
	cl.run(second)
	b.wait(400, 400)
	equal(t, "room that it keeps", b.last.Reserve, 0)
}

func TestWhenABoundHasToBeWrittenAgain(t *testing.T) {
	edit := func(p quota.Params) func(*cluster, *node) { return func(cl *cluster, _ *node) { cl.edit(p) } }
	for _, row := range []struct {
		name   string
		params quota.Params
		event  func(cl *cluster, a *node)
		want   bool
	}{
		{"nothing changes", large, edit(large), false},
		{"nothing changes for a thin limit", thin, edit(thin), false},
		{"the node's demand grows a little", large, func(_ *cluster, a *node) { a.fixDemand(100) }, false},
		{"it grows beyond the bound", large, func(_ *cluster, a *node) { a.fixDemand(900) }, true},
		{"a small limit leaves the same room", bucket(50, 100), func(_ *cluster, a *node) { a.fixDemand(5) }, false},
		{"hold becomes longer", large, edit(withHold(large, 2*hold)), true},
		{"requests become more expensive", large, edit(costing(large, 2)), true},
		{"a thin burst grows", thin, edit(bucket(2, 10)), true},
		{"the node no longer keeps anything", thin, func(cl *cluster, _ *node) {
			cl.edit(onDisconnect(thin, quota.Closed))
			cl.run(second)
		}, true},
	} {
		cl, a, _ := twoNodes(t, row.params)
		cl.storeBound(a)
		row.event(cl, a)
		a.send(a.nextReport())
		equal(t, row.name, cl.ledger.BoundOutdated(), row.want)
	}
}

func TestEditsReachANodeOnlyAsFarAsItsBoundCoversThem(t *testing.T) {
	cl, a, _ := twoNodes(t, costing(large, 1))
	cl.storeBound(a)
	cl.edit(withHold(costing(large, 2), 2*hold))
	a.reportUrgently()
	equal(t, "lease and usual cost", [2]int64{a.last.Lease, a.last.Usual}, [2]int64{hold, token})
	cl.storeBound(a)
	a.reportUrgently()
	between(t, "lease once it is stored", a.last.Lease, 2*hold, 2*hold+ms)
	equal(t, "usual cost once it is stored", a.last.Usual, 2*token)
}

func TestUsualCostOfAPooledLimitNeedsNoBound(t *testing.T) {
	cl, a, _ := twoNodes(t, costing(large, 1))
	cl.storeBound(a)
	cl.edit(costing(large, 200)) // This makes the limit thin.
	a.reportUrgently()
	equal(t, "usual cost", a.last.Usual, 200*token)
}

func TestStandbyShareBecomesOrdinaryOnlyOnceThatIsStored(t *testing.T) {
	cl, a, _ := twoNodes(t, thin)
	cl.storeBound(a)
	c := cl.joinUnstored("c")
	cl.run(second)
	cl.edit(bucket(2, 80))
	cl.run(second)
	equal(t, "pooled before", a.pooled(), true)
	equal(t, "a node without a share is pooled", c.pooled(), false)
	cl.storeBound(a)
	cl.run(second)
	equal(t, "pooled afterwards", a.pooled(), false)
}

func TestBoundOfAStandbyShareAllowsNoOrdinaryShare(t *testing.T) {
	plan := costing(large, 2)
	cl, _ := oneNode(t, plan)
	b := cl.join("b")
	cl.ledger.Allow("b", ledger.Bound{Rate: plan.Rate(), Hold: hold, Standby: token})
	cl.run(second)
	equal(t, "its share", b.share(), 0)
	equal(t, "the usual cost, by which it borrows", b.last.Usual, plan.Usual)
}

func TestBoundToStore(t *testing.T) {
	inherited := ledger.Bound{Rate: 300 * quota.PerSecond, Usual: token, Hold: hold}
	unheard := func(wait int64) func(*cluster, *node) {
		return func(cl *cluster, a *node) {
			a.cut = true
			cl.takeOver(ledger.Takeover{Bounds: map[string]ledger.Inherited{"a": {Bound: inherited, Silent: true}}})
			cl.run(wait)
		}
	}
	for _, row := range []struct {
		name   string
		params quota.Params
		event  func(cl *cluster, a *node)
		rate   int64 // a second
		usual  int64
	}{
		{"an ordinary share has a quarter of room", large, func(*cluster, *node) {}, 625, token},
		{"a standby share has none", thin, func(*cluster, *node) {}, 1, 0},
		{"an ordinary share of a limit that has just become thin", large, func(cl *cluster, _ *node) { cl.edit(bucket(1000, 8)) }, 500, token},
		{"a node that has left has no bound", large, func(_ *cluster, a *node) { a.leave() }, 0, 0},
		{"an unheard node keeps the earlier leader's", large, unheard(second), 300, token},
		{"also after its hold if it goes on without a leader", onDisconnect(large, quota.Open), unheard(2 * hold), 300, token},
	} {
		cl, a, _ := twoNodes(t, row.params)
		row.event(cl, a)
		b := cl.ledger.Bound(cl.now, "a", false)
		equal(t, row.name, [2]int64{(b.Rate + quota.PerSecond/2) / quota.PerSecond, b.Usual}, [2]int64{row.rate, row.usual})
	}
}

func TestStoredHoldEndsWithTheLease(t *testing.T) {
	for _, silent := range []bool{true, false} {
		left := 60 * second
		b := ledger.Inherited{Rate: 1, Hold: ledger.HoldFor(left, silent), Silent: silent}
		between(t, fmt.Sprint("end of the lease if silent is ", silent), b.End(), left, left+ms)
	}
	endless := ledger.Inherited{Bound: ledger.Unbounded(quota.Forever)}
	equal(t, "end of an endless lease", endless.End(), quota.Forever)
}

func TestShareThatANewLeaderWithholdsForASilentNode(t *testing.T) {
	share := ledger.Bound{Rate: 100 * quota.PerSecond, Usual: token, Hold: 6 * hold}
	short := ledger.Bound{Rate: share.Rate, Usual: token, Hold: hold / 5}
	nothing := func(*node) quota.Holding { return quota.Holding{} }
	bounded := func(*node) quota.Holding { return quota.Holding{Rate: share.Rate, Capacity: 30 * token} }
	all := func(other *node) quota.Holding {
		return quota.Holding{Rate: large.Rate() - other.held().Rate, Capacity: large.Capacity() - other.held().Capacity}
	}
	for _, row := range []struct {
		name    string
		stored  ledger.Inherited
		missing int64
		after   int64
		want    func(other *node) quota.Holding
	}{
		{"its share, if it was silent before", ledger.Inherited{Bound: share, Silent: true}, 0, second, bounded},
		{"all, while the old leader may still lend to it", ledger.Inherited{Bound: share}, 0, 16 * second, all},
		{"its bound afterwards", ledger.Inherited{Bound: share}, 0, 18 * second, bounded},
		{"all, while the list of nodes may be incomplete", ledger.Inherited{Bound: share, Silent: true}, ledger.Lead, second, all},
		{"nothing after a stored hold that is shorter than today's", ledger.Inherited{Bound: short}, 0, 18 * second, nothing},
		{"nothing after the rest of an unknown share's hold", ledger.Inherited{Bound: ledger.Unbounded(second), Silent: true}, 0, 2 * second, nothing},
	} {
		t.Run(row.name, func(t *testing.T) {
			cl, a, b := twoNodes(t, large)
			b.leave()
			cl.takeOver(ledger.Takeover{Missing: row.missing, Bounds: map[string]ledger.Inherited{"b": row.stored}})
			want := row.want(a)
			cl.run(row.after)
			equal(t, "kept from the pool", cl.status().Unknown, want)
			if row.missing == 0 {
				withheld, _ := cl.ledger.Withheld("b")
				equal(t, "shown as withheld", withheld, want)
			}
		})
	}
}

func TestSilentNodeWithoutAShareCanBeForgottenAtOnce(t *testing.T) {
	cl, _, b := twoNodes(t, large)
	b.leave()
	cl.takeOver(ledger.Takeover{Bounds: map[string]ledger.Inherited{"b": {Bound: ledger.Bound{Hold: hold}, Silent: true}}})
	cl.run(tick)
	equal(t, "free", cl.ledger.Free("b"), true)
}

func TestManyUnheardNodesWithoutBoundsWithholdTheWholeLimit(t *testing.T) {
	cl := newCluster(t, large)
	for i := range 10 {
		cl.join(fmt.Sprint(i)).cut = true
	}
	cl.takeOver(ledger.Takeover{})
	cl.run(tick)
	equal(t, "the pool", cl.status().Pool, quota.Holding{})
}
