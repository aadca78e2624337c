package node

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/status"
)

// mode says how the node knows what it may spend: how the worst of its shares of the
// limits in force stands.
func (n *Node) mode() string {
	if n.cluster == nil {
		return status.Standalone
	}
	now, mode := n.clock(), status.Holding
	if n.cluster.member.Led(now) {
		mode = status.Leased
	}
	leases, _ := n.parts(now)
	for _, l := range leases {
		switch l.Status(now).Mode {
		case lease.None, lease.Closed:
			return status.ClosedMode
		case lease.Holding:
			mode = status.Holding
		}
	}
	return mode
}

// Settled reports whether the node has a rate and room for a token of each limit in force, but for
// those whose tokens stay with the leader, or is on its own. Tokens without a rate are not enough,
// because they expire when the leader becomes unavailable.
func (n *Node) Settled() bool {
	if n.cluster == nil {
		return true
	}
	now := n.clock()
	leases, told := n.parts(now)
	for _, l := range leases {
		s := l.Status(now)
		hasShare := s.Held.Rate > 0 && s.Held.Capacity >= quota.Token
		if s.Mode != lease.Leased || !hasShare && !s.Thin {
			return false
		}
	}
	return told
}

// parts are the node's leases of all limits and windows in force. told says that the node
// has heard of the other windows too, whose total is given anew at each boundary.
func (n *Node) parts(now int64) (leases []*lease.Lease, told bool) {
	told = true
	snap := n.inForce()
	for _, l := range snap.Limits {
		leases = append(leases, l.Lease)
	}
	for _, p := range snap.Plans {
		for _, a := range p.Accounts {
			for _, w := range a.Windows {
				if l := w.Part.Lease(); l != nil {
					leases = append(leases, l)
				} else {
					told = told && w.Part.Status(now).Number != 0
				}
			}
		}
	}
	return leases, told
}
