package status

import (
	"math"
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/wire"
)

// However the counts of an older node overlap, each of its requests is in one class.
func TestOlderNodesAddUp(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func() float64 { return float64(random.IntN(3) * random.IntN(20)) }
	for range 1000 {
		p := wire.ProviderStats{Success: some(), Failed: some(), Stopped: some(), RejectedGlobal: some(), RejectedWindow: some()}
		p.Requests = p.Success + some()
		var o Outcomes
		o.add(classify(&wire.Stats{}, &p))
		if math.Abs(o.Total()-p.Requests) > 1e-9 || o.Served != p.Success {
			t.Fatalf("%+v from %+v", o, p)
		}
	}
}

func TestLatestUnservedKeepsTheNewestOfEachKind(t *testing.T) {
	node := func(latest ...wire.UnservedRequest) *wire.Stats {
		return &wire.Stats{Outcomes: &wire.Outcomes{Latest: latest}}
	}
	got := latestUnserved([]*wire.Stats{
		node(wire.UnservedRequest{At: 2, ID: "older", Cause: "budget"}, wire.UnservedRequest{At: 1, ID: "other", Cause: "denied"}),
		node(wire.UnservedRequest{At: 3, ID: "newest", Cause: "budget"}),
		{},
	})
	if len(got) != 2 || got[0].RequestID != "newest" || got[1].RequestID != "other" {
		t.Errorf("%+v", got)
	}
}
