package standby

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A node that vanishes may or may not have spent its standby share (its promise). Those units are
// unaccounted: not counted as used, but withheld from other nodes unless an operator or cluster.lost_after
// releases them. They are accounted for when the node reports again, or "cleared" when an operator or the
// provider states the period's usage (the total).

// MarkAbsent says which nodes are gone, and which of those are proven dead or given up as lost. With
// releasesLost, the promises of dead and lost nodes go to other nodes, as do those of nodes that are back without
// their file.
func (s *Shares) MarkAbsent(state func(node string) (gone, dead bool), releasesLost bool) {
	changed := false
	for _, share := range s.all {
		gone, dead := state(share.node)
		replaced := s.isReplaced(share)
		if share.ended || (!gone && !replaced) {
			continue
		}
		next := absent
		if share.forgotten || (releasesLost && (dead || replaced)) {
			next = lost
		}
		changed = changed || share.presence != next
		share.presence = next
	}
	if changed {
		s.updateTotals()
	}
}

// Forget releases the promises of a node that an operator has declared dead, and reports whether it had any.
func (s *Shares) Forget(node string) bool {
	return s.forget(func(share *Share) bool { return share.node == node })
}

// ForgetAbsent is Forget for a node that runs with another file. The promise of that file stays.
func (s *Shares) ForgetAbsent(node string) bool {
	return s.forget(func(share *Share) bool { return share.node == node && share.isAbsent() })
}

func (s *Shares) forget(matches func(*Share) bool) (found bool) {
	for _, share := range s.all {
		if matches(share) && !share.isMerged() && !share.ended && share.withheld() != (quota.Promise{}) {
			share.forgotten, share.presence, found = true, lost, true
		}
	}
	if found {
		s.updateTotals()
	}
	return found
}

// WithheldForAbsent returns the units that Forget would release, by node.
func (s *Shares) WithheldForAbsent() map[string]int64 {
	byNode := map[string]int64{}
	for _, share := range s.all {
		if left := share.withheld().Ceiling - share.reserved; left > 0 && share.presence == absent && share.isUnaccounted() && !share.isMerged() {
			byNode[share.node] += left
		}
	}
	return byNode
}

// Expect says which nodes may come back.
func (s *Shares) Expect(expected func(node string) bool) {
	for _, share := range s.all {
		share.abandoned = !expected(share.node) || s.isReplaced(share)
	}
}

// EndAbsent says that absent nodes have ended and spent nothing beyond the record.
func (s *Shares) EndAbsent() {
	for _, share := range s.all {
		if share.isAbsent() {
			share.ended = true
		}
	}
	s.updateTotals()
}

// Overhear applies a report that was sent before this ledger began, unless the node has reported since. clears says
// that the node has spent no more than it reports, so the rest of its promise is accounted for.
func (s *Shares) Overhear(node string, r quota.PromiseReport, clears bool) {
	r = r.Sane()
	for _, share := range s.all {
		if share.node != node || share.fileID != r.Holder || share.process != nil {
			continue
		}
		share.reserved = max(share.reserved, r.Drawn)
		share.counted = max(share.counted, r.Counted)
		share.cleared = share.cleared || clears
	}
	s.updateTotals()
}

func (share *Share) isUnaccounted() bool {
	return share.isAbsent() && !share.cleared && !share.ended
}

// entryWhileAbsent returns the record's entry for a node that may hold the promise p: the part to withhold, and the
// units released because the node is lost. Only a lost or cleared share gets less than p.
func (share *Share) entryWhileAbsent(p quota.Promise) (withheld quota.Promise, released int64) {
	if share.ended {
		return p, 0
	}
	// A stated total includes the node's spending in this period, so nothing more is withheld in it.
	if share.cleared {
		p.Ceiling = min(p.Ceiling, share.reserved)
	} else {
		released = share.released
	}
	if share.presence == lost {
		return quota.Promise{}, released + max(p.Ceiling-share.reserved, 0)
	}
	return p, released
}

// NoteForeign says that the provider's counter has shown use that no node has reported ("foreign" use). A
// silent node may have spent it from its standby share.
func (s *Shares) NoteForeign(added int64) {
	for _, share := range s.all {
		if share.process == nil || !share.process.IsHeard() {
			share.maybeForeign = max(share.maybeForeign+added, 0)
		}
	}
}

// applyReconnect applies a node's first report after a silence, in which it has reserved the amount drawn. It
// returns the part of drawn that the provider's counter may have added to the total already, as foreign use.
func (share *Share) applyReconnect(drawn int64) (maybeForeign int64) {
	maybeForeign = min(drawn, share.maybeForeign)
	if share.presence == lost || share.cleared {
		maybeForeign = drawn  // An earlier leader may have booked it from a counter.
		share.raisedStamp = 0 // The node may hold a promise that the record does not show any more.
	}
	share.maybeForeign = 0
	share.presence = min(share.presence, silent)
	share.cleared, share.forgotten = false, false
	share.released = 0
	return maybeForeign
}

// BookAbsent counts the promises of absent nodes, and expired ones, as fully spent, so that later reports of those
// nodes add nothing. Call Clear afterwards.
func (s *Shares) BookAbsent(now time.Time) {
	s.Review(now)
	for _, share := range s.all {
		if share.isUnaccounted() || s.Expired(now, share) {
			share.reserved = max(share.reserved, share.upperBound().Ceiling) + share.released
		}
	}
}

// Clear says that a stated total includes the spending of absent nodes, so their shares are accounted for.
func (s *Shares) Clear() { s.clear(func(*Share) bool { return true }) }

// ClearUntil says that the total includes the spending of absent nodes until a time. A withheld promise
// that was valid after that time stays withheld.
func (s *Shares) ClearUntil(counted time.Time) {
	s.clear(func(share *Share) bool { return share.presence == lost || s.Expired(counted, share) })
}

func (s *Shares) clear(matches func(*Share) bool) {
	for _, share := range s.all {
		if share.isUnaccounted() && matches(share) {
			share.cleared = true
		}
	}
	s.updateTotals()
}

// Nodes come and go, and each write stores all entries. So the entries of nodes that will not
// return are merged into one, which has no node and no file.

func (share *Share) isMerged() bool { return share.node == "" }

// crowded is the number of stored promises from which valid ones are merged too. Otherwise those of vanished
// nodes would fill all maxShares places of a month, and live nodes would get none.
const crowded = maxShares / 2

// isMergeable reports whether a share has unaccounted units, and its node can use nothing more. In a crowded
// record it is enough that the promise ends with the period, as the merged entry does.
func (s *Shares) isMergeable(now time.Time, share *Share) bool {
	bound := share.upperBound()
	if share.isMerged() || !share.abandoned || !share.isUnaccounted() || (bound.Ceiling <= share.reserved && share.released == 0) {
		return false
	}
	return share.presence == lost || s.Expired(now, share) || (s.promises >= crowded && bound.Next == 0)
}

// mergeTarget is the index of the share into which the next write merges others, or -1 if there is
// nothing to merge.
func (s *Shares) mergeTarget(now time.Time) int {
	if !slices.ContainsFunc(s.all, func(share *Share) bool { return s.isMergeable(now, share) }) {
		return -1
	}
	merged := s.findOrAdd("", "")
	if merged.cleared || merged.ended || merged.reserved > 0 {
		// The merged entry is itself accounted for, and would pass that on to the others. Wait until a write has
		// removed it.
		return -1
	}
	merged.presence = max(merged.presence, absent)
	return slices.Index(s.all, merged)
}
