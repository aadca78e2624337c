package standby

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// planEvery is how often the promises are reviewed while nothing else is to be written.
const planEvery = 250 * time.Millisecond

// Plan is what the next write does to the promises.
type Plan struct {
	// promises are the new entries, in the order of Shares.all.
	promises []quota.Promise
	// released are the new values of quota.PromiseEntry.Released, in the same order.
	released []int64
	// Amount is what the write can reserve for requests without touching promised units.
	Amount int64
	// Due is true if the change to the promises is worth a write even if Amount is 0.
	Due bool
	// Recall lists the nodes that have to be sent their smaller promises at once.
	Recall []string
}

// NeedsPlan reports whether the promises have to be planned although nothing else is to be written.
func (s *Shares) NeedsPlan(now time.Time) bool {
	return s.recalling || now.Sub(s.plannedAt).Abs() >= planEvery
}

// IsRecalling reports whether the last plan could not reserve all that it should, because the units
// are promised to nodes that have not confirmed a smaller promise yet.
func (s *Shares) IsRecalling() bool { return s.recalling }

// Plan decides the entries of the next record, which should also reserve amount for
// requests. It keeps the sum of reserved and promised units within the limit, and gives requests
// priority over larger promises. Call Review before w is made, because silent nodes change it.
func (s *Shares) Plan(now time.Time, w *Window, amount int64) Plan {
	// First, lower each entry to what its node may still hold.
	plan := s.lowestEntries(now, w)
	var all, live quota.Promise // These sum what stays withheld, for all nodes and for those that are not silent.
	entries := 0
	for i, share := range s.all {
		p := plan.promises[i]
		share.unrecorded = minPromise(share.unrecorded, p)
		plan.Due = plan.Due || share.unrecorded != quota.Promise{}
		plan.Due = plan.Due || plan.released[i] != share.released
		left := max(p.Ceiling-share.reserved, 0)
		all.Ceiling += left
		all.Next += p.Next
		if !share.isSilent() {
			live.Ceiling += left
			live.Next += p.Next
		}
		if p.Hold > 0 {
			entries++
		}
	}

	// After a higher total or a lower limit, the stored promises can block the units that are free.
	if w.Rest < s.totals.Withheld+w.OtherNames.Withheld && all.Ceiling < s.totals.Withheld {
		plan.Due = true
	}

	// Second, reserve what the entries leave, and recall promises if that is too little.
	plan.Amount = max(min(amount, w.Rest-all.Ceiling-w.OtherNames.Withheld), 0)
	plan.Recall = s.recall(now, w, plan.Amount < amount)

	// Third, raise the entries with what is left.
	current, next := s.targetTotals(now, w)
	reachable := w.Rest - s.totals.Silent - w.OtherNames.Silent
	room := quota.Promise{Ceiling: min(current, reachable-w.OtherNames.Withheld-plan.Amount) - live.Ceiling, Next: next - live.Next}
	for i, share := range s.all {
		p := &plan.promises[i]
		if w.Closed || !share.followsThisLedger() || share.isSilent() || share.ended || (p.Hold == 0 && entries >= maxShares) {
			continue
		}
		if p.Hold == 0 {
			entries++
		}
		plan.Due = s.raise(now, w, share, p, &room) || plan.Due
	}

	// An entry that is given up is worth a write. That is decided last, because an entry that was
	// raised again would be written unchanged, over and over.
	for i, share := range s.all {
		p := plan.promises[i]
		plan.Due = plan.Due || ((share.ended || share.isSilent() || p.Hold == 0) && p != share.stored)
	}
	s.plannedAt = now
	return plan
}

// lowestEntries is a plan in which each share has the least that the record has to show for it.
func (s *Shares) lowestEntries(now time.Time, w *Window) Plan {
	merged := s.mergeTarget(now)
	plan := Plan{promises: make([]quota.Promise, len(s.all)), released: make([]int64, len(s.all)), Due: s.uncounted > 0}
	for i, share := range s.all {
		p := share.upperBound()
		if s.Expired(now, share) {
			p.Next = 0
		}
		p, plan.released[i] = share.entryWhileAbsent(p)
		if p.Ceiling <= share.reserved && p.Next == 0 && (share.isSilent() || w.Most == 0 || w.Retired) {
			p = quota.Promise{}
		}
		plan.promises[i] = p
	}
	for i, share := range s.all {
		if merged >= 0 && s.isMergeable(now, share) {
			plan.promises[merged].Ceiling += max(plan.promises[i].Ceiling-share.reserved, 0)
			plan.released[merged] += plan.released[i]
			plan.promises[i] = quota.Promise{}
			plan.released[i] = 0
		}
	}
	return plan
}

// raise moves the promise p towards its target, and takes the increase out of room. It reports
// whether the change is worth a write.
func (s *Shares) raise(now time.Time, w *Window, share *Share, p, room *quota.Promise) (due bool) {
	target := s.target(now, w, share)
	if target.Ceiling <= share.reserved && target.Next == 0 {
		// The node should have nothing, but its promise can be recalled only after a fencing write.
		return share.fence != fenced && *p != quota.Promise{}
	}
	p.Ceiling = max(p.Ceiling, share.reserved)
	more := quota.Promise{Ceiling: max(min(target.Ceiling-p.Ceiling, room.Ceiling), 0), Next: max(min(target.Next-p.Next, room.Next), 0)}
	room.Ceiling -= more.Ceiling
	room.Next -= more.Next
	*p = quota.Promise{Ceiling: p.Ceiling + more.Ceiling, Next: p.Next + more.Next, Hold: max(p.Hold, target.Hold)}
	gains := func(before, after, target int64) bool { return after-max(before, 0) > target/8 }
	return share.fence != fenced || p.Hold > share.stored.Hold || gains(share.stored.Next, p.Next, target.Next) ||
		gains(share.stored.Ceiling-share.reserved, p.Ceiling-share.reserved, target.Ceiling-share.reserved)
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
	hold := time.Duration(quota.Stretch(maxPromise(share.stored, share.unrecorded).Hold))
	return share.isSilent() && now.Sub(share.promisedAt) > hold && now.Sub(s.otherWriterAt) > hold+Lead
}

// recall lists the nodes that are to be sent their smaller promises at once. blocked says that a write
// cannot reserve all that it should until they confirm.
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
