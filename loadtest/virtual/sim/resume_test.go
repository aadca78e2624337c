package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// A node that was proven dead is started again while nobody leads: others have its
// share. It finds that out in the list of members, when it can read that.
func TestResumeOfADeadNode(t *testing.T) {
	for name, row := range map[string]struct {
		proof, cut bool
		resumes    bool
		pardoned   bool
	}{
		"proven dead":                     {proof: true},
		"not proven":                      {resumes: true},
		"not proven, the list is out":     {cut: true, resumes: true},
		"proven dead and the list is out": {proof: true, cut: true, resumes: true, pardoned: true},
	} {
		c := Base()
		c.Nodes, c.Demand, c.Length = 3, 2, 12*second
		c.Params = quota.Params{Num: 1000, Den: 1, Burst: 2000, Hold: 600 * second}
		admitted, pardoned := 0, false
		c.Faults = []Fault{
			{Start + 2*second, KillNode(0, row.proof)},
			{Start + 5*second, KillLeader},
			{Start + 6*second, Cut(0, row.cut)},
			{Start + 6*second + ms, RestartNode(0)},
			{Start + 7*second, func(w *World) { admitted = w.nodes[0].admitted }},
			{Start + 11*second, func(w *World) {
				admitted, pardoned = w.nodes[0].admitted-admitted, w.meters[mainLimit].excused != quota.Holding{}
			}},
		}
		r := Run(c)
		if r.First != "" || r.Excess > 0 {
			t.Errorf("%s: %s", name, r.First)
		}
		if (admitted > 100) != row.resumes {
			t.Errorf("%s: it admitted %d in 4 s", name, admitted)
		}
		if pardoned != row.pardoned {
			t.Errorf("%s: excused %v", name, pardoned)
		}
	}
}
