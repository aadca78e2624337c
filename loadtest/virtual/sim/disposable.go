package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// RandomDisposable is a random run of any kind in which nodes gossip, and are replaced as pods are:
// by one with a new id and an empty disk, while the old address goes silent. Every second run has
// cluster.lost_after.
func RandomDisposable(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 9))
	c := []func(uint64) Config{Random, RandomStandby, RandomStandbyPeriod, RandomWindow}[r.IntN(4)](seed)
	c.Gossips = r.IntN(4) > 0
	if seed%2 == 1 {
		c.LostAfter = 2*second + r.Int64N(3*second)
	}
	if x := c.Window; x != nil && x.Shape == config.ShapePeriod && seed%4 < 2 { // An hour is spent within the run.
		c.Demand *= float64(time.Hour) / float64(x.Per)
		x.Per = int64(time.Hour)
	}
	c.Faults = slices.Clip(c.Faults)
	for range 1 + r.IntN(3) {
		at, i := Start+r.Int64N(6*second), r.IntN(c.Nodes)
		end := at + r.Int64N(4*second)
		if c.Calm > 0 { // no fault may come later
			at, end = min(at, c.Calm), min(end, c.Calm)
		}
		c.Faults = append(c.Faults, [][]Fault{
			{{at, KillNode(i, false)}, {end, Join}},
			{{at, departNode(i, 2*second)}, {end, Join}},
			{{at, KillLeader}, {at, departNode(i, 2*second)}, {end, NewLeader}, {end, Join}},
			{{at, KillLeader}, {at, departNode(i, second)}, {end, RestartNode(i)}, {end, NewLeader}},
		}[r.IntN(4)]...)
	}
	return c
}

// departNode stops node i cleanly. It waits up to grace for a leader to store its goodbye.
func departNode(i int, grace int64) func(*World) {
	return func(w *World) {
		n := w.nodes[i]
		if !n.up || n.left || n.departing {
			return
		}
		incarnation := n.incarnation
		exit := func() {
			if n.incarnation == incarnation && n.up {
				n.up = false
				n.closed = false // the address is gone with the pod
			}
		}
		n.balanced = false
		w.tellMember(n, func(now int64) { // A frozen process cannot close its port yet.
			n.closed = true
			n.departing = true
			for _, ask := range n.asks {
				ask.End()
			}
			n.asks = nil
			n.member.Depart(now, func() { w.after(0, exit) })
		})
		w.after(grace, func() {
			w.handle(&n.process, func() {
				if n.incarnation == incarnation && n.up {
					n.member.Leave(n.time())
					exit()
				}
			})
		})
	}
}

func (w *World) withCluster(doc *config.Document) *config.Document {
	w.setMaxConcurrent(doc)
	if w.LostAfter > 0 {
		doc.Cluster = &config.Cluster{LostAfter: config.Duration(w.LostAfter)}
	}
	return doc
}

// excuseLost allows what docs/internals/limit-model.md gives up with cluster.lost_after: a node that
// was given up and still runs can exceed each limit by its share, and by the pool of a deposed
// leader that it still follows.
func (w *World) excuseLost(m wire.Member) {
	n := w.find(m.Node)
	if m.State != status.Gone || m.Reason != "lost" || !n.up {
		return
	}
	if w.LostAfter == 0 {
		w.fail("lost", "%s was given up without lost_after", n.id)
	}
	for _, name := range w.names {
		s := n.member.Limits.Lease(n.look(), name).Status(n.look())
		w.meters[name].pardon(quota.Holding{Rate: s.Held.Rate, Capacity: max(s.Held.Capacity, s.Standby)})
		for _, l := range w.leaders {
			isDeposed := l.up && l.epoch < m.Epoch && l.core.Leads(l.time())
			if isDeposed && n.member.Epoch() == l.epoch {
				limit, _ := l.core.LimitStatus(l.time(), name)
				w.meters[name].pardon(quota.Holding{Rate: max(limit.Earning, 0), Capacity: max(limit.Pool.Capacity, 0)})
			}
		}
	}
}

// excuseReleased does the same for a period of up to a minute, which a node that is listed as dead can
// exceed by what it was promised. next is about to replace the stored record.
func (w *World) excuseReleased(next quota.PeriodRecord) {
	if w.LostAfter == 0 || w.total == nil {
		return
	}
	if p := w.total.window.Calendar.Period(w.timeOfDay()); p.End.Sub(p.Begin) > time.Minute {
		return
	}
	before := w.store.periods[w.total.window.Name].Record
	if before.Promises == nil {
		return
	}
	for _, e := range *before.Promises {
		kept := next.Promises != nil && slices.ContainsFunc(*next.Promises, func(x quota.PromiseEntry) bool {
			return x.Node == e.Node && x.Holder == e.Holder && x.Hold > 0
		})
		if m, listed := w.store.members[e.Node]; !kept && (!listed || !m.Holds(e.Holder)) {
			file := [2]string{e.Node, e.Holder}
			w.total.released[file] = max(w.total.released[file], e.Ceiling-e.Drawn, e.Next)
		}
	}
}

// excused is by how many units a period may be exceeded.
func (t *total) excused() (units int64) {
	for _, promised := range t.released {
		units += promised / int64(config.Unit)
	}
	return units
}
