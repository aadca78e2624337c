package breaker

import (
	"maps"
	"slices"
	"time"
)

// tally is what the nodes come to together. It is kept up with each change of one
// of them, so that a report costs the same however many nodes there are.
type tally struct {
	// Of the nodes that were heard in evidenceFor and know the generation.
	failures  int // consecutive ones
	attempted int // nodes that used the provider lately
	failing   int // of these

	// Of the probes of this generation. They are facts, however long ago their node
	// was heard.
	ok, bad int
	closed  int // nodes that heard no leader and have had enough successes

	out int // probes that may be on their way, as far as anyone can know

	// Of the nodes that are ready for a permit.
	wanting int // that want one beyond those on the way to them
	bare    int // that have none
}

// count adds a node's part to the tally, or takes it out with sign -1. A node is taken
// out before it or its age changes, and added afterwards.
func (m *Machine) count(n *node, sign int) {
	t := &m.tally
	if n.recent[silent] != nil {
		t.out += sign * int(n.out())
	}
	if n.evidence.Generation != m.gen {
		return
	}
	t.ok += sign * n.evidence.OK
	t.bad += sign * n.evidence.Bad
	if n.evidence.Closed {
		t.closed += sign
	}
	if n.recent[stale] != nil {
		t.failures += m.targets.Count(n.evidence.Failures, n.evidence.Targets, sign)
		if n.evidence.Attempted {
			t.attempted += sign
			if n.evidence.Failures > 0 {
				t.failing += sign
			}
		}
	}
	if m.ready(n) {
		if n.wanting() > 0 {
			t.wanting += sign
		}
		if n.out() == 0 {
			t.bare += sign
		}
	}
}

// recount begins the tally anew, in a new generation.
func (m *Machine) recount() {
	m.tally = tally{}
	clear(m.targets)
	for _, n := range m.nodes {
		m.count(n, 1)
	}
}

// The ages of a node, by what it is from then on. Each is a time without a report.
const (
	late   = iota // no new permit would reach it in time
	stale         // its evidence counts no more
	silent        // whatever it was given has ended, heard of or not, so that others may have it
	ages
)

func (m *Machine) age(i int) time.Duration {
	return [ages]time.Duration{grantWithin, evidenceFor, m.silence()}[i]
}

// hear makes a node the one that was heard last. It must not be counted.
func (m *Machine) hear(n *node) {
	for i, e := range n.recent {
		if e != nil {
			m.recent[i].MoveToBack(e)
		} else {
			n.recent[i] = m.recent[i].PushBack(n)
		}
	}
}

// expire takes out of the tally what is too old at now, and forgets the nodes of which
// nothing counts any more. Whatever reads the tally comes after it.
func (m *Machine) expire(now time.Time) {
	for i := range m.recent {
		for e := m.recent[i].Front(); e != nil; e = m.recent[i].Front() {
			n := e.Value.(*node)
			if now.Sub(n.heard) <= m.age(i) {
				break
			}
			m.count(n, -1)
			m.recent[i].Remove(e)
			n.recent[i] = nil
			m.count(n, 1)
			if n.recent[stale] == nil && n.recent[silent] == nil {
				m.forget(n)
			}
		}
	}
}

// refresh counts again what had expired, after the ages have become longer.
func (m *Machine) refresh() {
	for _, n := range slices.SortedFunc(maps.Values(m.nodes), func(a, b *node) int { return a.heard.Compare(b.heard) }) {
		m.count(n, -1)
		m.hear(n)
		m.count(n, 1)
	}
}

// forget removes a node with all that it has told.
func (m *Machine) forget(n *node) {
	m.count(n, -1)
	for i, e := range n.recent {
		if e != nil {
			m.recent[i].Remove(e)
		}
	}
	delete(m.nodes, n.ID)
}
