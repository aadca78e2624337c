package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// Reports can be lost, late, repeated or nonsense. None may change a share or refill the pool.

func TestLateGoodbyeOfThePreviousProcessFreesNothing(t *testing.T) {
	cl, a := oneNode(t, large)
	previous, goodbye := a.Member, a.goodbye()
	a.restart()
	cl.run(second)
	cl.ledger.Report(cl.now, previous.ID, previous.Incarnation, goodbye)
	equal(t, "the share of the new process is free", cl.ledger.Free("a"), false)
}

func TestRepeatedReportGetsNoSecondGrant(t *testing.T) {
	cl, a, _ := twoNodes(t, onDisconnect(thin, quota.Closed))
	a.arrive(2)
	r := a.urgentReport()
	a.exchange(r)
	left := cl.poolTokens()
	equal(t, "the copy gets a response", a.exchange(r), false)
	equal(t, "tokens in the pool", cl.poolTokens(), left)
}

func TestLastReportOfACrashedNodeArrivesAfterTheProof(t *testing.T) {
	cl, a := oneNode(t, large)
	r := a.urgentReport()
	cl.now += ms
	cl.ledger.Dead(cl.now, a.Member)
	a.exchange(r)
	cl.tick()
	equal(t, "the share is free", cl.ledger.Free("a"), true)
}

func TestSecondProofOfDeathDoesNotDelayTheFirst(t *testing.T) {
	cl, a := oneNode(t, large)
	cl.ledger.Dead(cl.now+ms, a.Member)
	cl.ledger.Dead(cl.now+3*ms, a.Member)
	cl.ledger.Confirm(cl.now + 2*ms)
	cl.ledger.Tick(cl.now + 3*ms)
	equal(t, "the share is free", cl.ledger.Free("a"), true)
}

func TestNonsenseDoesNotChangeThePool(t *testing.T) {
	for name, spoil := range map[string]func(r *quota.Report){
		"returns more rate than it has":     func(r *quota.Report) { r.Returned.Rate = r.Received.Rate + 1 },
		"returns more capacity than it has": func(r *quota.Report) { r.Returned.Capacity = r.Received.Capacity + 1 },
		"returns tokens without capacity":   func(r *quota.Report) { r.Returned.Tokens += quota.Token },
		"takes a refund back":               func(r *quota.Report) { r.Refunded -= quota.Token },
		"refunds more than the burst":       func(r *quota.Report) { r.Refunded += 9 * quota.Token },
	} {
		t.Run(name, func(t *testing.T) {
			cl, a, _ := twoNodes(t, onDisconnect(thin, quota.Closed))
			a.burst(4)
			a.report()
			before, r := cl.status(), a.nextReport()
			spoil(&r)
			a.send(r)
			equal(t, "the pool", cl.status().Pool, before.Pool)
			equal(t, "its tokens", cl.status().Level, before.Level)
		})
	}
}

func TestNewNodeGetsNoShareUntilTheLeaderIsSureToLead(t *testing.T) {
	cl := newCluster(t, large)
	a := cl.join("a")
	cl.now += ms
	a.report()
	equal(t, "share before the lock is renewed", a.share(), 0)
	cl.run(tick)
	between(t, "share afterwards", a.share(), 250, 1000)
}

// A node that has not confirmed this leader's term may still take grants from another leader.
func TestNodeThatMissedItsTermGetsNoShare(t *testing.T) {
	cl := newCluster(t, large)
	cl.join("a").deaf = true
	cl.run(second)
	equal(t, "handed out", cl.status().Held, quota.Holding{})
}

// After a restored backup two leaders can have the same epoch. The node's totals then count another
// leader's grants and returns.
func TestNodeThatFollowedAnotherLeaderOfTheSameEpochStartsAgain(t *testing.T) {
	cl, a := oneNode(t, large)
	foreign := a.last
	foreign.Term += 5
	a.receive(quota.Answer{Term: foreign.Term, Nonce: foreign.Nonce, Lease: foreign.Lease})
	foreign.Granted.Rate += uint64(large.Rate() + 1)
	a.receive(foreign)
	a.nextReport() // It returns the added rate to the other leader.
	a.load = 500
	cl.run(second)
	equal(t, "the node has a newer term", a.last.Term > foreign.Term, true)
	equal(t, "the leader's figure of its share", cl.status().Held, a.held())
	equal(t, "refused", a.refused, 0)
}

// claim lets a node report a holding twice: to learn its term, and to confirm it. It returns the
// leader's response to a third report.
func (cl *cluster) claim(id string, r quota.Report) (response quota.Answer) {
	for range 3 {
		r.Seq++
		response, _ = cl.ledger.Report(cl.now, id, 1, r)
		r.Term = max(r.Term, response.Term)
		cl.ledger.Confirm(cl.now)
	}
	return response
}

func TestNodeThatWasGivenUpMustDropItsHolding(t *testing.T) {
	for name, r := range map[string]quota.Report{
		"a rate":          {Received: quota.Sum{Rate: quota.PerSecond}},
		"borrowed tokens": {Received: quota.Sum{Capacity: quota.Token, Tokens: quota.Token}},
		"a standby share": {Standby: quota.Token, Stamp: -1},
	} {
		cl := newCluster(t, thin)
		cl.join("a")
		equal(t, name+" is to be dropped", cl.claim("a", r).Drop, true)
	}
}

func TestNewLeaderBelievesNoImpossibleHolding(t *testing.T) {
	for name, r := range map[string]quota.Report{
		"more returned than received":   {Returned: quota.Sum{Rate: quota.PerSecond}},
		"more rate than any limit":      {Received: quota.Sum{Rate: quota.MaxRate}},
		"more capacity than any bucket": {Received: quota.Sum{Capacity: quota.MaxCapacity}},
	} {
		cl, a, _ := twoNodes(t, large)
		cl.takeOver(ledger.Takeover{})
		a.report()
		cl.claim("b", r)
		equal(t, name+": unheard nodes", cl.status().Unheard, 1)
	}
}

func TestWhichEpochDeposesALeader(t *testing.T) {
	for _, row := range []struct {
		name        string
		ours, other uint64
		want        bool
	}{
		{"the next leader", 7, 8, true},
		{"this leader", 7, 7, false},
		{"an earlier leader", 7, 6, false},
		{"nonsense far ahead", 7, 1 << 30, false},
		{"an epoch that no leader could follow", 1<<32 - 2, 1<<32 - 1, false},
	} {
		equal(t, row.name, ledger.IsLater(row.other, row.ours), row.want)
	}
}

func TestDeposedLeaderNeitherGrantsNorFrees(t *testing.T) {
	cl, a, b := twoNodes(t, large)
	deposed := cl.ledger
	cl.takeOver(ledger.Takeover{})
	a.report()
	a.ledger, b.ledger = deposed, deposed
	a.report()
	equal(t, "a node that still follows it gets a response", b.exchange(b.urgentReport()), false)
	cl.now += 2 * hold
	deposed.Confirm(cl.now)
	deposed.Tick(cl.now)
	equal(t, "it has freed a share", deposed.Free("a"), false)
}

// The leader calls a ledger for nodes that it has just forgotten, or has not stored yet.
func TestUnknownNodeHoldsNothing(t *testing.T) {
	cl, _ := oneNode(t, large)
	before := cl.status().Held
	cl.ledger.Dead(cl.now, ledger.Member{ID: "x", Incarnation: 1})
	cl.ledger.Omitted(cl.now, "x", cl.now, cl.now)
	cl.ledger.Forget("x")
	withheld, _ := cl.ledger.Withheld("x")
	equal(t, "withheld", withheld, quota.Holding{})
	equal(t, "bound", cl.ledger.Bound(cl.now, "x", false), ledger.Bound{})
	equal(t, "held by the others", cl.status().Held, before)
}

func TestNodeIsForgottenOnlyIfItCanHoldNothing(t *testing.T) {
	for _, row := range []struct {
		name      string
		params    quota.Params
		event     func(cl *cluster, a *node)
		forgotten bool
	}{
		{"it has left", large, func(_ *cluster, a *node) { a.leave() }, true},
		{"it reports, and borrows for each request", onDisconnect(thin, quota.Closed), func(*cluster, *node) {}, false},
		{"it is silent within its hold", large, func(cl *cluster, a *node) { a.cut = true; cl.run(hold / 2) }, false},
		{"a new leader has not heard it", large, func(cl *cluster, _ *node) { cl.takeOver(ledger.Takeover{}) }, false},
	} {
		cl, a, _ := twoNodes(t, row.params)
		row.event(cl, a)
		cl.ledger.Forget("a")
		equal(t, row.name+": forgotten", len(cl.status().Accounts) == 1, row.forgotten)
	}
}

// The count of refusals raises the event limit_exhausted.
func TestRequestThatWaitsAndIsServedIsNoRefusal(t *testing.T) {
	cl, a := oneNode(t, large)
	send := func(r quota.Report, refused, waited uint64) {
		r.Refused, r.Waited = refused, waited
		a.exchange(r)
	}
	send(a.urgentReport(), 1, 0) // The urgent report leaves before the request begins to wait.
	equal(t, "refusals after the urgent report", cl.ledger.Refused(), 0)
	send(a.nextReport(), 1, 1)
	equal(t, "refusals once it is served", cl.ledger.Refused(), 0)

	send(a.nextReport(), 3, 1)
	equal(t, "refusals after two real ones", cl.ledger.Refused(), 2)
	send(a.nextReport(), 3, 2)
	equal(t, "refusals never fall", cl.ledger.Refused(), 2)
}
