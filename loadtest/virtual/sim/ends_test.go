package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// Two leaders promise a node different ends: the old one ten minutes, the new one, for
// whom the limit is on_disconnect: closed already, two seconds. The node hears the new
// one first, by an answer to the older of two reports, and then nobody. Whatever end
// it goes by, its share is not given away before.
func TestTwoLeadersPromiseDifferentEnds(t *testing.T) {
	confirmed := 0
	for seed := range uint64(20) {
		c := Base()
		c.Nodes, c.Seed, c.Demand, c.Length = 2, seed, 2, 12*second
		c.Params = quota.Params{Num: 100, Den: 1, Burst: 200, Hold: 600 * second}
		closed := c.Params
		closed.OnDisconnect = quota.Closed
		at := Start + second
		c.Faults = []Fault{
			{at, NewLeader},
			{at, Change(closed)},
			{at, func(w *World) { w.newest().slow = 80 * ms }},
			{at + 60*ms, func(w *World) { w.newest().slow = 0 }},
			{at + int64(40+seed)*ms, func(w *World) { // it asks, and the old leader answers at once
				for range 100 {
					w.request(0, 1)
				}
			}},
		}
		for t := at + 80*ms; t < at+200*ms; t += ms { // as soon as it has confirmed the new term
			c.Faults = append(c.Faults, Fault{t, func(w *World) {
				n := w.nodes[0]
				if s := n.lease.Status(n.look()); s.Term>>32 == w.newest().epoch && !n.cut {
					n.cut = true
					confirmed++
				}
			}})
		}
		if r := Run(c); r.First != "" || r.Excess > 0 {
			t.Errorf("seed %d: %s; %g tokens too many", seed, r.First, r.Excess)
		}
	}
	if confirmed < 10 {
		t.Errorf("only %d of 20 nodes have met the new leader: the test is of no use", confirmed)
	}
}
