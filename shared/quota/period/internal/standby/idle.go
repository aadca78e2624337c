package standby

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A node that has no promise of a budget takes an "idle share" by itself when it loses its leader. The leader
// cannot hear of that, so it assumes that a silent node has done so. It stores the idle share like a promise,
// under idleFile, because it may not know the node's file.

// idleFile is the fileID of an assumed idle share. Real ones are hexadecimal.
const idleFile = "idle"

func (share *Share) isAssumed() bool { return share.fileID == idleFile }

// NeedsIdleShare reports whether a silent node may take an idle share that nothing in the record stands for.
func (s *Shares) NeedsIdleShare(node string) bool {
	return !slices.ContainsFunc(s.all, func(share *Share) bool {
		switch {
		case share.node != node || share.ended:
			return false
		case share.isAssumed():
			return share.withheld().Ceiling > 0 || share.released > 0
		case s.current(node) == nil: // Only the record knows the node.
			return share.stored.Hold > 0
		}
		return s.isInUse(share) && share.confirmed.Hold > 0 && share.sent.Hold > 0 // It takes none beside a promise.
	})
}

// AssumeIdleShare withholds p for a node that has been silent since a time. The next write stores it.
func (s *Shares) AssumeIdleShare(node string, since time.Time, p quota.Promise) {
	share := s.findOrAdd(node, idleFile)
	p.Ceiling += share.reserved
	share.unrecorded, share.promisedAt, share.confirmedAt = p, since, since
	share.ended, share.cleared, share.forgotten, share.presence = false, false, false, silent
	s.updateTotals()
}

// EndIdleShare frees the assumed idle share of a node that has reported its real share.
func (s *Shares) EndIdleShare(node string) {
	if share := s.assumed(node); share != nil {
		share.ended, share.unrecorded = true, quota.Promise{}
		s.updateTotals()
	}
}

// IdleNodeDied is Died for an assumed idle share.
func (s *Shares) IdleNodeDied(now time.Time, node string) {
	if share := s.assumed(node); share != nil && now.Sub(share.promisedAt) < time.Duration(quota.StandbyAfter) {
		s.EndIdleShare(node)
	}
}

// HasIdleShare reports whether an idle share is assumed for the node.
func (s *Shares) HasIdleShare(node string) bool { return s.assumed(node) != nil }

func (s *Shares) assumed(node string) *Share {
	for _, share := range s.all {
		if share.node == node && share.isAssumed() && !share.ended {
			return share
		}
	}
	return nil
}
