package member

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/wire"
)

type gossipLog []wire.Gossip

func (l *gossipLog) WriteGossip(g wire.Gossip) { *l = append(*l, g) }
func (*gossipLog) ListenToGossip(bool)         {}

func TestGossipHasNoCountsOfCallers(t *testing.T) {
	const name = "window/up/main/minute"
	b, written := newBench(t, Saved{}), new(gossipLog)
	b.gossip.to = written
	w := lease.NewPeriodWindow(b.Periods.Period(b.now, config.Window{Name: name}))
	w.Compete(quota.Shape{Rate: quota.Token})
	w.For(&lease.Caller{Name: "job"}).Take(b.now, 1000)
	b.after(2 * second)
	if len(*written) == 0 {
		t.Fatal("no entry is written")
	}
	for _, entry := range *written {
		if r, ok := entry.Periods[name]; !ok || r.Callers != nil {
			t.Errorf("an entry has %+v", entry.Periods)
		}
	}
	for _, r := range b.reports {
		if len(r.Periods[name].Callers) != 1 {
			t.Fatalf("a report has %+v", r.Periods)
		}
	}
}
