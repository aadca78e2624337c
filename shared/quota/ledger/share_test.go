package ledger

import (
	"strconv"
	"testing"

	"apiproxy.internal/shared/quota"
)

// A node that came lately gets the share of an average one until its own demand is
// known: the leader may fall silent before the requests reach it.
func TestNewcomersGetAnAverageShare(t *testing.T) {
	for _, row := range []struct {
		name        string
		demand      int64 // of each of the two before
		first, then [2]int64
	}{
		{"enough for all", 150, [2]int64{150, 300}, [2]int64{40, 80}},
		{"more is wanted than there is", 600, [2]int64{0, 2}, [2]int64{0, 2}},
	} {
		l := New(0, thousand, Takeover{Epoch: 1, New: true})
		nodes := []*node{join(l, "a", 0, row.demand), join(l, "b", 0, row.demand)}
		now := int64(0)
		run := func(until int64) {
			for ; now < until; now += 50 * ms {
				for _, n := range nodes {
					n.say(l, now)
				}
				l.mustBalance(t)
			}
		}
		run(4 * second)
		late := join(l, "c", now, 0)
		nodes = append(nodes, late)
		run(5 * second)
		if x := late.report.Holding().Rate / quota.PerSecond; x < row.first[0] || x > row.first[1] {
			t.Errorf("%s: at first %d a second, want %d", row.name, x, row.first)
		}
		run(9 * second)
		if x := late.report.Holding().Rate / quota.PerSecond; x < row.then[0] || x > row.then[1] {
			t.Errorf("%s: without requests %d a second, want %d", row.name, x, row.then)
		}
	}
}

// While the pool is full, the others hold all the spare rate. They make room for a newcomer's
// average share, keep what their own demand needs, and get the rest back if no requests come.
func TestNewcomersGetTheSpareRate(t *testing.T) {
	for _, row := range []struct {
		old, added  int
		demand      int64    // of each old node
		first, then [2]int64 // a newcomer's rate
	}{
		{2, 1, 250, [2]int64{260, 290}, [2]int64{145, 170}},
		{2, 3, 250, [2]int64{125, 150}, [2]int64{85, 105}},
		{2, 1, 450, [2]int64{35, 60}, [2]int64{10, 25}},
	} {
		l := New(0, thousand, Takeover{Epoch: 1, New: true})
		nodes, now := unused(t, l, row.old, row.demand), 5*second
		for i := range row.added {
			nodes = append(nodes, join(l, "new"+strconv.Itoa(i), now, 0))
		}
		for _, phase := range []struct {
			until int64
			want  [2]int64
		}{{now + second/2, row.first}, {now + warmUp + second, row.then}} {
			for ; now < phase.until; now += 50 * ms {
				idle(t, l, now, nodes)
			}
			for i, n := range nodes {
				x := n.report.Holding().Rate / quota.PerSecond
				if i < row.old && x < row.demand || i >= row.old && (x < phase.want[0] || x > phase.want[1]) {
					t.Errorf("%+v: node %s has %d a second at %d ms", row, n.id, x, now/ms)
				}
			}
		}
	}
}

// Every node has its share of a small limit, with a capacity of a few tokens: less
// would be of no use when the leader falls silent. While nobody wants much, all of it
// is divided, for so slow a demand is not well known.
func TestSmallShares(t *testing.T) {
	for _, row := range []struct {
		nodes       int
		rate        uint64
		burst       int64
		demand      int64 // of each node
		least, most float64
		capacity    int64 // tokens
	}{
		{10, 60, 600, 3, 5.5, 6.2, 6},
		{10, 60, 600, 12, 5.5, 6.2, 6},
		{10, 100, 200, 5, 9, 10.2, 6},
		{3, 10, 100, 1, 3, 3.4, 6},
		{10, 5, 60, 0, 0.4, 0.6, 4}, // just not thin
		{10, 5, 59, 0, 0.4, 0.6, 4}, // thin, so these are a standby share and its stock
		{10, 1000, 2000, 0, 98, 102, 30},
	} {
		l := New(0, quota.Params{Num: row.rate, Den: 1, Burst: row.burst}, Takeover{Epoch: 1, New: true})
		nodes := unused(t, l, row.nodes, row.demand)
		for _, n := range nodes {
			h := n.report.Holding()
			if pooled := n.report.Stamp != 0; pooled != (row.burst < 6*int64(row.nodes)) {
				t.Errorf("burst %d on %d nodes: pooled is %v", row.burst, row.nodes, pooled)
			}
			rate := float64(h.Rate) / quota.PerSecond
			if rate < row.least || rate > row.most || h.Capacity/quota.Token < row.capacity {
				t.Errorf("%d/s, burst %d on %d nodes of %d/s each: %.2f/s and a capacity of %d micro-tokens; want %g/s to %g/s and %d tokens",
					row.rate, row.burst, row.nodes, row.demand, rate, h.Capacity, row.least, row.most, row.capacity)
				break
			}
		}
	}
}

// unused are that many nodes after five seconds in which they took nothing, whatever
// they want.
func unused(t *testing.T, l *Ledger, count int, demand int64) (nodes []*node) {
	t.Helper()
	for i := range count {
		nodes = append(nodes, join(l, strconv.Itoa(i), 0, demand))
	}
	for now := int64(0); now < 5*second; now += 50 * ms {
		idle(t, l, now, nodes)
	}
	return nodes
}

// idle has each node report a full bucket.
func idle(t *testing.T, l *Ledger, now int64, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		if over := n.report.Holding().Capacity - n.reserve; over > 0 {
			n.report.Returned = n.report.Returned.Plus(quota.Part{Holding: quota.Holding{Capacity: over}, Tokens: over})
		}
		n.report.Level = n.report.Holding().Capacity
		l.Confirm(now)
		n.say(l, now)
	}
	l.mustBalance(t)
}

// A pool that cannot lend each node a token asks for what they do not need, however
// small its limit is, but only if somebody needs it.
func TestScarcity(t *testing.T) {
	l := New(0, quota.Params{Num: 10, Den: 1, Burst: 100}, Takeover{Epoch: 1, New: true})
	n := unused(t, l, 3, 2)[0]
	n.report.Level, n.report.Urgent = 50*quota.Token, true // it is lent none, and answered
	for _, row := range []struct {
		level, need int64
		want        bool
	}{{2_200_000, 0, false}, {2_200_000, 5_000_000, true}, {8_000_000, 9_000_000, false}} {
		l.level, l.need = row.level, row.need
		if answer, ok := n.say(l, 5*second); !ok || answer.Scarce != row.want {
			t.Errorf("%d micro-tokens in the pool, %d needed: scarce %v", row.level, row.need, answer.Scarce)
		}
	}
}
