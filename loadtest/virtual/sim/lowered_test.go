package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// A limit is lowered while one node is not heard, and that one may hold more than the whole
// new burst. The others go on serving callers who ask for a fifth of the new limit.
func TestLoweredWhileANodeIsSilent(t *testing.T) {
	at := Start + 2*second
	lower := Fault{at + second, Change(quota.Params{Num: 1000, Den: 1, Burst: 1000})}
	for name, faults := range map[string][]Fault{
		"the leader knows its share": {{at, Cut(0, true)}, lower},
		"a new leader does not":      {{at, Cut(0, true)}, {at, KillLeader}, {at + 100*ms, NewLeader}, lower},
		"it is slow":                 {{at, Slow(0, 700*ms, 700*ms)}, lower},
	} {
		c := Base()
		c.Nodes, c.Params, c.Demand = 3, quota.Params{Num: 20_000, Den: 1, Burst: 20_000}, 0.01
		c.Length, c.Faults = 8*second, faults
		if r := Run(c); r.First != "" || r.Excess > 0 || r.Admitted != r.Offered {
			t.Errorf("%s: %d of %d requests admitted, %g too many %s", name, r.Admitted, r.Offered, r.Excess, r.First)
		}
	}
}
