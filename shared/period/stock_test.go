package period

import "testing"

// A node without a standby share refuses requests once it has spent what it holds.
func TestOlderNodeHoldsEnoughForAChangeOfLeader(t *testing.T) {
	const limit = 1_000_000 * unit
	m := &model{now: minute, params: Params{Limit: limit, Usual: unit, Rule: hours}, highest: limit, spent: map[int64]int64{}}
	node := &part{id: "a", older: true}
	m.nodes = []*part{node}
	m.lead(0)
	m.settle(0, node)
	if node.level < 750*unit || node.level > 2000*unit {
		t.Errorf("the node holds %d units, want about a thousandth of the limit", node.level/unit)
	}

	// Nothing can be recovered without a series, so what a vanished node held counts as used.
	m.request(node, 100*unit)
	m.exchange(0, node)
	m.leaders[0].Forget("a")
	m.want(t, 0, 100+node.level/unit, 0, 0)
}
