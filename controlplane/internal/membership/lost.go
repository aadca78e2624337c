package membership

import "time"

// With LostAfter, a node counts as dead without proof once it has sent no report and its address
// has not responded for that long. Only time counts during which this leader could have heard it.

// RestartLostAfter says that the leader may not have been listening, or leading, until now.
func (m *Members) RestartLostAfter(now int64) { m.listeningSince = now }

// LostIn is the time until a silent node is lost, if its address does not respond meanwhile. It
// reports false if the node is unknown, or if no node is ever lost.
func (m *Members) LostIn(id string, now int64) (time.Duration, bool) {
	n := m.nodes[id]
	if n == nil || m.LostAfter == 0 {
		return 0, false
	}
	unreachable := time.Duration(now - max(n.Seen, n.reached, m.listeningSince))
	return max(m.LostAfter-unreachable, 0), true
}

func (m *Members) isLost(n *member, now int64) bool {
	left, applies := m.LostIn(n.ID, now)
	return applies && left == 0
}

// gonePause is the time between two probes of a node that is gone without proof.
func (m *Members) gonePause() time.Duration {
	if m.LostAfter > 0 {
		return reprobe
	}
	return reprobeGone
}
