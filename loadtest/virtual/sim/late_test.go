package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// A node asks for tokens, the answers are under way for 3.5 to 4 s, and meanwhile its
// reports are lost. After 2 s the leader counts the tokens as lost; when the pool has
// earned them again, another node uses them. What comes then must not be used,
// although the node has heard nothing newer. Two rules see to that, and here each of
// them would do alone: the answer is refused, and tokens end 2 s after the report that
// was answered.
func TestAnswersThatComeAfterTheirTime(t *testing.T) {
	asked := int64(0)
	for seed := range uint64(20) {
		c := Base()
		c.Nodes, c.Seed, c.Demand, c.Length = 2, seed, 0.01, 7*second
		at := Start + second
		requests := func(i, n int) func(*World) {
			return func(w *World) {
				for range n {
					w.request(i, 1)
				}
			}
		}
		c.Faults = []Fault{
			{at, Slow(0, 0, 4*second)},
			{at, requests(0, 450)},
			{at + 100*ms, Slow(0, 0, 0)},
			{at + 100*ms, Mute(0, true)},
			{at + 200*ms, func(w *World) {
				status, _ := w.newest().core.LimitStatus(w.newest().time(), mainLimit)
				for _, a := range status.Accounts {
					if a.ID == w.nodes[0].id {
						s := w.nodes[0].lease.Status(w.nodes[0].look())
						asked += a.Granted.Minus(s.Received).Tokens / quota.Token
					}
				}
			}},
		}
		for t := at + 3400*ms; t < at+5*second; t += ms {
			c.Faults = append(c.Faults, Fault{t, requests(0, 10)}, Fault{t, requests(1, 10)})
		}
		if r := Run(c); r.First != "" || r.Excess > 0 {
			t.Errorf("seed %d: %s; %g tokens too many", seed, r.First, r.Excess)
		}
	}
	if asked < 20*100 {
		t.Errorf("%d tokens came late in 20 runs: the test is of no use", asked)
	}
}
