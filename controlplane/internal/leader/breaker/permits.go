package breaker

import (
	"cmp"
	"container/list"
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// node is what the leader knows of a node.
type node struct {
	Node
	heard     time.Time
	evidence  wire.Evidence
	granted   uint64 // permits given since the node's start, by this leader or an earlier one
	lastGrant uint64 // Machine.grants at the last permit

	recent [ages]*list.Element // its places in Machine.recent; nil = it is older than that
}

// most bounds what a report may say: nonsense must not overflow a sum.
const most = 1 << 30

// take replaces the evidence. A node that knows of more permits than its leader
// has them from an earlier leader, or from before it was silent for too long.
func (n *node) take(now time.Time, from Node, e wire.Evidence) {
	for _, count := range []*int{&e.Failures, &e.OK, &e.Bad, &e.Own, &e.Wants} {
		*count = min(max(*count, 0), most)
	}
	e.Done = min(e.Done, e.Granted)
	n.Node, n.heard, n.evidence = from, now, e
	n.granted = max(n.granted, e.Granted)
}

// out is how many probes the node may be sending.
func (n *node) out() uint64 {
	return min(n.granted-n.evidence.Done, most) + uint64(n.evidence.Own)
}

// Outstanding is how many probes the nodes may be sending at now, as far as
// anyone can know.
func (m *Machine) Outstanding(now time.Time) uint64 {
	m.expire(now)
	return uint64(m.tally.out)
}

// grantPermits gives free permits to nodes, and returns who got some: first to those
// that want them, one each and those first that had none for longest; then to random
// nodes that have none, so that a request finds one wherever it comes. A want that
// cannot be met recalls the permits that lie unused: they are not renewed until all of
// them have ended, even if the want ends before.
func (m *Machine) grantPermits(now time.Time) []string {
	if m.state != wire.BreakerHalfOpen || len(m.missing) > 0 {
		return nil
	}
	var got []string
	give := func(n *node) {
		m.count(n, -1)
		m.grants++
		n.granted++
		n.lastGrant = m.grants
		m.count(n, 1)
		if !slices.Contains(got, n.ID) {
			got = append(got, n.ID)
		}
	}
	if m.free() > 0 && m.tally.wanting > 0 {
		turn := m.allReady()
		slices.SortFunc(turn, func(a, b *node) int {
			return cmp.Or(cmp.Compare(a.lastGrant, b.lastGrant), cmp.Compare(a.ID, b.ID))
		})
		for m.free() > 0 && m.tally.wanting > 0 {
			for _, n := range turn {
				if m.free() > 0 && n.wanting() > 0 {
					give(n)
				}
			}
		}
	}
	if m.free() == 0 {
		if m.tally.wanting > 0 {
			m.recall = now.Add(wire.PermitLease)
		}
		return got
	}
	if m.tally.bare > 0 {
		all := m.allReady()
		m.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for _, n := range all {
			if m.free() > 0 && n.out() == 0 {
				give(n)
			}
		}
	}
	return got
}

func (m *Machine) free() int { return max(m.config.HalfOpenRequests-m.tally.out, 0) }

// wanting is how many permits the node wants beyond those on the way to it.
func (n *node) wanting() uint64 {
	wants := uint64(n.evidence.Wants)
	return wants - min(wants, n.granted-n.evidence.Granted)
}

// ready says that a node can make use of a permit. One that has not answered to this
// leader's epoch would still listen to the one before.
func (m *Machine) ready(n *node) bool {
	return n.recent[late] != nil && n.Epoch == m.epoch && n.evidence.Generation == m.gen && !n.Draining
}

func (m *Machine) allReady() (all []*node) {
	for e := m.recent[late].Front(); e != nil; e = e.Next() {
		if n := e.Value.(*node); m.ready(n) {
			all = append(all, n)
		}
	}
	return all
}

// Probes is what an answer at now to the last report of node id tells of this
// breaker, but for the provider's name. It is told again until the node knows of
// all permits, and to renew unused ones as long as nobody waits for one.
func (m *Machine) Probes(now time.Time, id string) (p wire.Probes, ok bool) {
	n := m.nodes[id]
	if n == nil || n.Epoch != m.epoch || n.granted == n.evidence.Done {
		return p, false
	}
	if n.granted == n.evidence.Granted && (m.state != wire.BreakerHalfOpen || n.Draining || now.Before(m.recall)) {
		return p, false
	}
	return wire.Probes{Generation: m.gen, Granted: n.granted}, true
}

// Behind says that node id has not applied the newest state yet, by its last report.
func (m *Machine) Behind(id string) bool {
	var knows wire.Generation
	if n := m.nodes[id]; n != nil {
		knows = n.evidence.Generation
	}
	return knows.Compare(m.gen) < 0
}
