package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// Nodes learn of a rename at different times. Both names together must stay within the limit.

// rename gives the limit a new ledger, and returns the former one.
func (cl *cluster) rename(p quota.Params) (former *ledger.Ledger) {
	former, cl.params = cl.ledger, p
	cl.ledger = ledger.New(cl.now, p, ledger.Takeover{Epoch: cl.epoch, New: true})
	cl.ledger.Succeed(cl.now, former)
	cl.running = append(cl.running, cl.ledger)
	return former
}

// move lets the node run the revision with the new name, and returns its lease of that name.
func (n *node) move() *node {
	n.ledger.Moved(n.ID)
	moved := n.cl.join(n.ID)
	moved.load, n.load = n.load, 0
	return moved
}

func TestRenameKeepsTheUnspentTokens(t *testing.T) {
	for name, p := range map[string]quota.Params{"ordinary": bucket(1, 20), "thin": bucket(1, 10), "window": window(10)} {
		cl, a, _ := twoNodes(t, p)
		a.burst(4)
		former := cl.rename(p)
		former.Moved("a")
		former.Moved("b")
		cl.run(4 * tick)
		equal(t, name+": tokens under the new name", cl.poolTokens(), p.Burst-4)
	}
}

func TestBothNamesTogetherStayWithinTheLimit(t *testing.T) {
	for name, p := range map[string]quota.Params{"ordinary": bucket(100, 100), "thin": bucket(10, 10), "window": window(10)} {
		t.Run(name, func(t *testing.T) {
			cl, a, b := twoNodes(t, p)
			a.load, b.load = 2*int64(p.Num), 2*int64(p.Num)
			cl.run(2 * second)
			cl.rename(p)
			moved := a.move()
			cl.run(3 * second)
			moved.admitted, b.admitted = 0, 0
			cl.run(4 * second)
			half := 4 * int64(p.Num) / 2
			// The shares may have been unequal at the rename, because the leader ignores a difference of 2%.
			former := int64(4 * b.share())
			between(t, "admitted under the new name", moved.admitted, half*3/4, 2*half-former+1)
			between(t, "admitted under the former name", b.admitted, half*3/4, former+1)
		})
	}
}

func TestNodeThatCannotRunTheNewRevisionKeepsItsShare(t *testing.T) {
	cl, a, _ := twoNodes(t, large)
	share, responses := a.share(), a.responses
	cl.rename(large)
	cl.run(2 * hold)
	equal(t, "its share after twice its hold", a.share(), share)
	equal(t, "responses, two a second", a.responses-responses, 40)
}

func TestNewNameGetsNoCapacityThatANodeMayTakeBack(t *testing.T) {
	cl, _, _ := twoNodes(t, bucket(120, 10)) // The nodes have no stock, so the pool has all their capacity.
	cl.rename(bucket(120, 10))
	equal(t, "the new pool", cl.status().Pool, quota.Holding{})
}

func TestNewNameGetsNothingThatAnUnheardNodeMayHold(t *testing.T) {
	cl, a := oneNode(t, large)
	a.cut = true
	cl.takeOver(ledger.Takeover{})
	cl.rename(large)
	cl.run(second)
	equal(t, "the new pool", cl.status().Pool, quota.Holding{})
}

func TestReturnedRateEarnsUnderTheNewNameOnlyFromThen(t *testing.T) {
	cl, a := oneNode(t, bucket(1, 3)) // A lone node has all of it.
	a.burst(3)
	cl.rename(bucket(1, 3))
	cl.now += second + tick
	a.burst(1)
	a.leave()
	cl.now += tick
	cl.tick()
	equal(t, "tokens in the new pool", cl.poolTokens(), 0)
}

func TestTokensOfABucketAreNoFreeSlotsOfTheWindowThatReplacesIt(t *testing.T) {
	cl := newCluster(t, bucket(10, 10))
	cl.rename(window(10))
	equal(t, "free slots at once", cl.poolTokens(), 0)
	cl.run(reuse)
	equal(t, "free slots after one window", cl.poolTokens(), 10)
}

func TestRenameThatIsUndoneServesUnderTheOldNameAgain(t *testing.T) {
	cl, a := oneNode(t, large)
	former := cl.rename(large)
	former.Moved("a")
	cl.run(second)
	equal(t, "its share after the rename", a.share(), 0)
	former.Succeed(cl.now, cl.ledger)
	cl.run(second)
	equal(t, "admitted after the rollback", a.burst(500), 500)
}

func TestMovedNodeReturnsItsShareAtOnceAndThenCostsFewResponses(t *testing.T) {
	cl, a := oneNode(t, large)
	a.reportUrgently()
	cl.rename(large).Moved("a")
	a.report()
	equal(t, "its share", a.held(), quota.Holding{})
	equal(t, "an urgent report gets a response", a.exchange(a.urgentReport()), true)
	before := a.responses
	cl.run(second)
	equal(t, "responses in a second", a.responses-before, 2)
}

// A response without a stamp would turn borrowed tokens into lasting ones, and slots into tokens.
func TestMovedNodeIsDrainedInTheShapeThatItHolds(t *testing.T) {
	for _, row := range []struct {
		name    string
		params  quota.Params
		reports int  // before the rename
		stamped bool // the response that drains it
	}{
		{"an ordinary share", large, 5, false},
		{"a standby share", thin, 5, true},
		{"a standby share whose first stamp is on its way", thin, 2, true},
		{"a window of which the node has no slot yet", window(10), 1, true},
	} {
		cl, _, _ := twoNodes(t, row.params)
		c := cl.join("c")
		for range row.reports {
			c.exchange(c.nextReport())
		}
		cl.rename(row.params).Moved("c")
		response, _ := c.send(c.urgentReport())
		equal(t, row.name, response.Stamp != 0, row.stamped)
	}
}
