package standby

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Requests and promises (the nodes' standby leases) compete for the units of a period, and each change
// costs a write to the store. This file divides the units for the next record, and decides whether to
// write that record.

// planEvery is how often the promises are reviewed while nothing else is to be written.
const planEvery = 250 * time.Millisecond

// Plan describes the next write.
type Plan struct {
	// entries are in the order of Shares.all.
	entries []entry
	// Amount is the number of units that the write can reserve for requests without touching promises.
	Amount int64
	// Due is true if the change to the promises is worth a write even if Amount is 0.
	Due bool
	// Recall lists the nodes that have to be sent their smaller promises at once.
	Recall []string
}

// entry is the plan for one share. The record stores promise and released; see quota.PromiseEntry.
type entry struct {
	promise  quota.Promise
	released int64
	goal     goal
	target   quota.Promise // the promise that the node should have, if the goal is grant
}

// goal is the leader's intention for a node's promise.
type goal uint8

const (
	keep     goal = iota // The node cannot get a promise now, so its entry only covers the one that it may hold.
	withdraw             // The node should have no promise.
	grant                // The promise is raised towards its target, as far as units are free.
)

// NeedsPlan reports whether the promises have to be planned although nothing else is to be written.
func (s *Shares) NeedsPlan(now time.Time) bool {
	return s.recalling || now.Sub(s.plannedAt).Abs() >= planEvery
}

// IsRecalling reports whether the last plan could not reserve the full amount, because the units
// are promised to nodes that have not confirmed a smaller promise yet.
func (s *Shares) IsRecalling() bool { return s.recalling }

// Plan decides the entries of the next record, which should also reserve amount for
// requests. It keeps the sum of reserved and promised units within the limit, and gives requests
// priority over larger promises. Call Review before w is made, because silent nodes change it.
func (s *Shares) Plan(now time.Time, w *Window, amount int64) Plan {
	// First, lower each entry to the promise that its node may still hold.
	plan := Plan{entries: s.lowestEntries(now, w)}
	for i, share := range s.all {
		share.unrecorded = minPromise(share.unrecorded, plan.entries[i].promise) // See rule 5 of Share.
	}
	lowest := s.sum(plan.entries)

	// Second, reserve units for requests, and recall promises if too few are free.
	plan.Amount = max(min(amount, w.Rest-lowest.Withheld-w.OtherNames.Withheld), 0)
	plan.Recall = s.recall(now, w, plan.Amount < amount)

	// Third, raise the entries with the remaining units.
	s.raiseEntries(now, w, plan.entries, s.roomToRaise(now, w, lowest, plan.Amount))

	plan.Due = s.isWorthWriting(w, plan.entries, lowest)
	s.plannedAt = now
	return plan
}

// lowestEntries returns the smallest entry that the record may show for each share.
func (s *Shares) lowestEntries(now time.Time, w *Window) []entry {
	merged := s.mergeTarget(now) // This may add a share.
	entries := make([]entry, len(s.all))
	for i, share := range s.all {
		p := share.upperBound()
		if s.Expired(now, share) {
			p.Next = 0
		}
		p, entries[i].released = share.entryWhileAbsent(p)
		if share.isUsedUp(p) && (share.isSilent() || w.Most == 0 || w.Retired) {
			p = quota.Promise{}
		}
		entries[i].promise = p
	}
	for i, share := range s.all {
		if merged >= 0 && s.isMergeable(now, share) {
			entries[merged].promise.Ceiling += max(entries[i].promise.Ceiling-share.reserved, 0)
			entries[merged].released += entries[i].released
			if entries[i].promise.Hold > 0 && !s.Expired(now, share) { // A provider's count must not clear it.
				entries[merged].promise.Hold = max(entries[merged].promise.Hold, entries[i].promise.Hold)
				s.all[merged].promisedAt = now
			}
			entries[i] = entry{}
		}
	}
	return entries
}

func (share *Share) isUsedUp(p quota.Promise) bool { return p.Ceiling <= share.reserved && p.Next == 0 }

func (s *Shares) sum(entries []entry) (t Totals) {
	for i, share := range s.all {
		p := entries[i].promise
		left := max(p.Ceiling-share.reserved, 0)
		t.Withheld += left
		t.WithheldNext += p.Next
		if share.isSilent() {
			t.Silent += left
			t.SilentNext += p.Next
		}
	}
	return t
}

// roomToRaise is how much the lowest entries may grow in all, if the write reserves amount for requests.
func (s *Shares) roomToRaise(now time.Time, w *Window, lowest Totals, amount int64) quota.Promise {
	current, next := s.targetTotals(now, w)
	available := w.Rest - s.totals.Silent - w.OtherNames.Silent - w.OtherNames.Withheld - amount
	return quota.Promise{
		Ceiling: min(current, available) - (lowest.Withheld - lowest.Silent),
		Next:    next - (lowest.WithheldNext - lowest.SilentNext),
	}
}

// raiseEntries sets the goal of each entry, and moves promises towards their targets until room is spent.
func (s *Shares) raiseEntries(now time.Time, w *Window, entries []entry, room quota.Promise) {
	freeSlots := maxShares
	for _, e := range entries {
		if e.promise.Hold > 0 {
			freeSlots--
		}
	}
	for i, share := range s.all {
		e, p := &entries[i], &entries[i].promise
		isNew := p.Hold == 0
		if w.Closed || !share.followsThisLedger() || share.isSilent() || share.ended || (isNew && freeSlots <= 0) {
			continue
		}
		if isNew {
			freeSlots--
		}
		e.target = s.target(now, w, share)
		if share.isUsedUp(e.target) {
			e.goal = withdraw
			continue
		}
		e.goal = grant
		p.Ceiling = max(p.Ceiling, share.reserved)
		p.Ceiling += take(&room.Ceiling, e.target.Ceiling-p.Ceiling)
		p.Next += take(&room.Next, e.target.Next-p.Next)
		p.Hold = max(p.Hold, e.target.Hold)
	}
}

func take(room *int64, wanted int64) int64 {
	taken := max(min(wanted, *room), 0)
	*room -= taken
	return taken
}

// isWorthWriting decides Plan.Due. It needs the final entries: an entry that was lowered and raised
// again would otherwise be written unchanged, over and over.
func (s *Shares) isWorthWriting(w *Window, entries []entry, lowest Totals) bool {
	for i, share := range s.all {
		if share.needsWrite(entries[i]) {
			return true
		}
	}
	// After a corrected total or a lowered limit, the stored promises can exceed the rest of the period. That
	// excess blocks free units, so any smaller promise is worth storing.
	overcommitted := w.Rest < s.totals.Withheld+w.OtherNames.Withheld
	return s.uncounted > 0 || (overcommitted && lowest.Withheld < s.totals.Withheld)
}

// needsWrite reports whether the share's planned entry justifies a write by itself.
func (share *Share) needsWrite(e entry) bool {
	p, stored := e.promise, share.stored
	switch {
	case share.unrecorded != quota.Promise{}, e.released != share.released:
		return true // The record lacks units that the node may spend, or has the wrong released units.
	case (share.ended || share.isSilent() || p.Hold == 0) && p != stored:
		return true // The promise is given up in part or in full.
	case e.goal == withdraw: // Recalling a promise needs a fenced share (share.go), and fencing needs a write.
		return share.fence != fenced && p != quota.Promise{}
	case e.goal == grant: // Sending one needs that too. A gain of up to an eighth can wait.
		gainsCurrent := p.Ceiling-max(stored.Ceiling, share.reserved) > (e.target.Ceiling-share.reserved)/8
		gainsNext := p.Next-max(stored.Next, 0) > e.target.Next/8
		return share.fence != fenced || p.Hold > stored.Hold || gainsCurrent || gainsNext
	}
	return false
}

// Review marks the shares of nodes that have fallen silent.
func (s *Shares) Review(now time.Time) {
	if s.otherWriterAt.IsZero() {
		s.otherWriterAt = now
	}
	for _, share := range s.all {
		if share.confirmedAt.IsZero() {
			share.confirmedAt = now
		}
		switch {
		case share.isAbsent():
		case share.isAssumed():
			share.presence = silent
		case now.Sub(share.confirmedAt) > Silence, share.process != nil && !s.isInUse(share):
			share.presence = silent
		default:
			share.presence = responsive
		}
	}
	s.updateTotals()
}

// Expired reports whether a node's last promise has ended, whichever leader made it.
func (s *Shares) Expired(now time.Time, share *Share) bool {
	if s.otherWriterAt.IsZero() { // Another leader may have renewed it just now.
		return false
	}
	hold := time.Duration(quota.Stretch(maxPromise(share.stored, share.unrecorded).Hold))
	return share.isSilent() && now.Sub(share.promisedAt) > hold && now.Sub(s.otherWriterAt) > hold+Lead
}

// recall lists the nodes that are to be sent their smaller promises at once. blocked says that a write
// cannot reserve the full amount until they confirm.
func (s *Shares) recall(now time.Time, w *Window, blocked bool) (nodes []string) {
	s.recalling = blocked
	if now.Sub(s.recalledAt).Abs() < time.Duration(quota.Delay) || (!blocked && !w.OtherNamesWait) {
		return nil
	}
	s.recalledAt = now
	for _, share := range s.all {
		if share.fence == fenced && !share.isSilent() && !share.ended {
			nodes = append(nodes, share.node)
		}
	}
	return nodes
}
