package membership

import (
	"math"
	"time"
)

// With LostAfter, a node counts as dead without proof once it has sent no report and its address
// has not responded for that long. Only time counts during which this leader could have heard it.

// minListening is how long the leader must have listened without a break before a node is lost.
// Unread reports arrive in that time, and probes that the break has spoiled time out.
const minListening = 2 * time.Second

// SubtractStall says that the leader may not have been listening, or leading, between from and now.
// Stalls that overlap are subtracted once.
func (m *Members) SubtractStall(from, now int64) {
	for _, n := range m.order {
		n.reached += now - max(from, m.listeningSince, n.reached)
	}
	m.listeningSince = now
}

// RestartLostAfter is for an outage after which the nodes may need long to reach the leader again.
func (m *Members) RestartLostAfter(now int64) {
	for _, n := range m.order {
		n.reached = now
	}
}

// LostIn is the time until a silent node is lost, if its address does not respond meanwhile. It
// reports false if the node is unknown, or if no node is ever lost.
func (m *Members) LostIn(id string, now int64) (time.Duration, bool) {
	n := m.nodes[id]
	if n == nil || m.LostAfter == 0 {
		return 0, false
	}
	unreachable := time.Duration(now - n.reached)
	listened := time.Duration(now - m.listeningSince)
	return max(m.LostAfter-unreachable, minListening-listened, 0), true
}

func (m *Members) isLost(n *member, now int64) bool {
	left, applies := m.LostIn(n.ID, now)
	return applies && left == 0
}

// noReport is the nonce of a node that only an earlier leader has heard.
const noReport = math.MinInt64

// StandbyAfter is the silence after which a node uses its standby shares. It equals quota.StandbyAfter.
const StandbyAfter = time.Second

// mayHaveServedAlone reports whether a node that is found dead had the time to use its standby shares.
func (n *member) mayHaveServedAlone(now int64) bool {
	needed := StandbyAfter
	if n.draining { // Its first probe comes only once it is suspect.
		needed += SuspectAfter
	}
	return n.nonce == noReport || time.Duration(now-n.reported) >= needed
}

// MayServeUnheard lists the nodes that may have served since their last report: those that have been silent for a
// time, lost ones, and those that died unheard.
func (m *Members) MayServeUnheard(now int64, atLeast time.Duration) (all []Node) {
	for _, n := range m.order {
		isSilent := silence(n, now) >= atLeast && (!n.Dead() || n.Reason == ReasonLost)
		if isSilent || (n.DiedUnheard && !n.Left()) {
			all = append(all, n.Node)
		}
	}
	return all
}

// gonePause is the time between two probes of a node that is gone without proof.
func (m *Members) gonePause() time.Duration {
	if m.LostAfter > 0 {
		return reprobe
	}
	return reprobeGone
}
