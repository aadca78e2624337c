package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// A new leader begins with an empty pool, and with nodes that may still follow the old one.

// The old leader's pool may use a node's standby share for one more second, for nodes that follow it.
func TestNewLeaderLendsNoShareThatTheOldOneMayStillUse(t *testing.T) {
	for _, row := range []struct {
		name     string
		found    ledger.Takeover
		otherCut bool
		waits    bool
	}{
		{"all nodes follow the new leader", ledger.Takeover{}, false, false},
		{"one may still follow the old leader", ledger.Takeover{}, true, true},
		{"an unlisted one may", ledger.Takeover{Missing: ledger.Lead}, false, true},
		{"the old leader's lock has long expired", ledger.Takeover{Age: 20 * second, Hold: 6 * hold}, true, false},
	} {
		cl, a, b := twoNodes(t, thin)
		cl.run(row.found.Age)
		b.cut = row.otherCut
		cl.takeOver(row.found)
		cl.run(second / 2)
		equal(t, row.name+": the node waits", !a.exchange(a.urgentReport()), row.waits)
		cl.run(second)
		equal(t, row.name+": it gets a response after a second", a.exchange(a.urgentReport()), true)
	}
}

func TestPoolEarnsNothingWhileTheOldLeaderMayUseTheSameShares(t *testing.T) {
	cl, a, b, c := threeNodes(t, estimating(bucket(12, 12)))
	b.cut, c.cut = true, true
	share := ledger.Inherited{Bound: cl.ledger.Bound(cl.now, "c", true), Silent: true}
	cl.takeOver(ledger.Takeover{Bounds: map[string]ledger.Inherited{"c": share}})
	cl.run(3 * second)
	equal(t, "the pool earns with the first node's share", cl.status().Earning, a.held().Rate)
	b.cut = false
	b.report()
	equal(t, "its rate once the second node is adopted", cl.status().Earning, 0)
	equal(t, "its tokens", cl.poolTokens(), 0)
}

func TestPoolEarnsOnlyFromTheEndOfTheOverlap(t *testing.T) {
	cl, a, b, c := threeNodes(t, bucket(12, 12))
	b.leave()
	c.cut = true
	share := ledger.Inherited{Bound: cl.ledger.Bound(cl.now, "c", true), Silent: true}
	cl.takeOver(ledger.Takeover{Bounds: map[string]ledger.Inherited{"b": {Silent: true}, "c": share}})
	a.report()
	cl.tick()
	cl.now += second + 6*tick
	cl.tick()
	equal(t, "tokens from 0.3 s of the free third", cl.poolTokens(), 1)
}

func TestGrantOfTheNewLeaderReplacesTheOldLeadersLongerLease(t *testing.T) {
	cl, a, _ := twoNodes(t, large)
	cl.takeOver(ledger.Takeover{Hold: 6 * hold})
	a.load = 800
	cl.run(second)
	a.cut, a.load = true, 0
	cl.run(hold + second)
	equal(t, "the silent node's share is free", cl.ledger.Free("a"), true)
}

func TestLongerHoldAppliesOnlyToNodesThatMayHaveGotIt(t *testing.T) {
	bound := ledger.Bound{Rate: large.Rate(), Usual: token, Hold: hold}
	for _, row := range []struct {
		name   string
		bounds map[string]ledger.Inherited
		heard  bool
		want   bool
	}{
		{"an unheard node without a bound, from the old leader", nil, false, true},
		{"not one whose bound is stored", map[string]ledger.Inherited{"a": {Bound: bound}}, false, false},
		{"not one that followed this leader before the edit", nil, true, false},
	} {
		cl, a, _ := twoNodes(t, large)
		a.cut = !row.heard
		cl.takeOver(ledger.Takeover{Bounds: row.bounds})
		cl.run(second)
		a.cut = true
		cl.edit(withHold(large, 60*hold))
		_, until := cl.ledger.Withheld("a")
		equal(t, row.name, until > cl.now+60*hold, row.want)
	}
}

func TestOvershootOfANodeThatTheNewLeaderNeverHears(t *testing.T) {
	open := onDisconnect(large, quota.Open)
	for _, row := range []struct {
		name         string
		params, edit quota.Params
		bounds       map[string]ledger.Inherited
		want         bool
	}{
		{"its lease ends", large, large, nil, false},
		{"it goes on without a leader", open, open, nil, true},
		{"it has missed the edit that ends leases", open, large, nil, true},
		{"the old leader may have passed on the edit that opens them", large, open, nil, true},
		{"it had no share", open, open, map[string]ledger.Inherited{"b": {}}, false},
	} {
		cl, _, b := twoNodes(t, row.params)
		b.leave()
		cl.takeOver(ledger.Takeover{Bounds: row.bounds, Missing: 20 * second})
		cl.edit(row.edit)
		cl.run(ledger.Lead + hold + second)
		equal(t, row.name, cl.status().Overshoot > 0, row.want)
	}
}

func TestNodeThatHoldsNothingDoesNotSpeakForAnother(t *testing.T) {
	cl, a, _ := twoNodes(t, large)
	cl.takeOver(ledger.Takeover{})
	cl.ledger.Nothing(a.Member)
	cl.ledger.Nothing(a.Member)
	equal(t, "the pool", cl.status().Pool, quota.Holding{})
}

func TestCleanStopLeavesTheTokensOfAnUnusedLimit(t *testing.T) {
	cl, a := oneNode(t, bucket(1, 100))
	a.burst(30)
	a.leave()
	left := cl.ledger.CloseUnused(cl.now)
	equal(t, "tokens left", left/token, 70)
	b := cl.join("b")
	equal(t, "the stopped leader responds", b.report(), false)

	cl.nodes = nil
	cl.takeOver(ledger.Takeover{Level: left})
	equal(t, "tokens in the next pool", cl.poolTokens(), 70)
}

func TestCleanStopLeavesNoTokensOfALimitInUse(t *testing.T) {
	withoutShares := onDisconnect(thin, quota.Closed)
	leave := func(cl *cluster) {
		for _, n := range cl.nodes {
			n.leave()
		}
	}
	for name, event := range map[string]func(cl *cluster, a, b *node){
		"nodes report on it": func(*cluster, *node, *node) {},
		"a restarted node may have kept its loan": func(_ *cluster, a, b *node) {
			a.request(2)
			a.arrive(2)
			a.send(a.urgentReport())
			a.restart()
			b.leave()
		},
		"a node is unheard": func(cl *cluster, _, _ *node) { cl.takeOver(ledger.Takeover{}) },
		"it is the former name of a window": func(cl *cluster, _, _ *node) {
			leave(cl)
			cl.ledger = cl.rename(withoutShares)
		},
		"nodes still use its former name": func(cl *cluster, _, _ *node) { cl.rename(withoutShares) },
	} {
		cl, a, b := twoNodes(t, withoutShares)
		event(cl, a, b)
		equal(t, name+": tokens left", cl.ledger.CloseUnused(cl.now), 0)
		equal(t, name+": the leader still responds", cl.ledger.Leads(cl.now), true)
	}
}

func TestLeaderThatMayBeDeposedLeavesNoTokens(t *testing.T) {
	cl := newCluster(t, large)
	equal(t, "tokens left", cl.ledger.CloseUnused(cl.now+ledger.Lead), 0)
}

// A refusal names the restart instead of the caller's traffic while the bucket is refilling.
func TestWhetherALowBucketIsBlamedOnARestart(t *testing.T) {
	slow := bucket(1, 20) // It refills in 20 s.
	restart := func(cl *cluster, level int64) *node {
		cl.takeOver(ledger.Takeover{Level: level * token})
		return cl.join("a")
	}
	spend := func(cl *cluster, a *node, wait, requests int64) {
		cl.run(wait)
		a.burst(requests)
		a.report()
	}
	for _, row := range []struct {
		name  string
		event func(cl *cluster)
		want  bool
	}{
		{"a new limit is full", func(*cluster) {}, false},
		{"requests have emptied it", func(cl *cluster) { spend(cl, cl.join("a"), second, 20) }, false},
		{"its burst was raised", func(cl *cluster) { cl.edit(bucket(1, 100)) }, true},
		{"the leader has just restarted", func(cl *cluster) { restart(cl, 0); cl.run(second) }, true},
		{"it has little use and is still low", func(cl *cluster) { spend(cl, restart(cl, 0), 6*second, 1) }, true},
		{"it has little use and is half full", func(cl *cluster) { spend(cl, restart(cl, 0), 15*second, 1) }, false},
		{"it has no use, so its tokens may be at other nodes", func(cl *cluster) { restart(cl, 0); cl.run(15 * second) }, true},
		{"it has had time to refill", func(cl *cluster) { restart(cl, 0); cl.run(22 * second) }, false},
		{"its tokens have not reached the nodes yet", func(cl *cluster) { spend(cl, restart(cl, 19), second, 1) }, true},
		{"requests had emptied it before a clean stop", func(cl *cluster) { restart(cl, 2); cl.run(second) }, false},
	} {
		cl := newCluster(t, slow)
		row.event(cl)
		equal(t, row.name, cl.ledger.IsRefilling(cl.now), row.want)
	}
}

// The status shows no more use than requests explain.
func TestUseIsForgottenOnceTheBucketHasEarnedItBack(t *testing.T) {
	cl, a := oneNode(t, bucket(10, 20)) // Its refill time counts as 3 s.
	a.burst(8)
	cl.run(2 * second)
	equal(t, "use after 2 s", cl.status().MostUsed/token, 8)
	a.burst(2)
	cl.run(3 * second)
	equal(t, "use after 5 s", cl.status().MostUsed/token, 2)
	cl.run(4 * second)
	equal(t, "use after 9 s", cl.status().MostUsed/token, 0)
}
