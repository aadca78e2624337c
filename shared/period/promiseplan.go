package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// planEvery is how often the promises are reviewed while nothing else is to be written.
const planEvery = 250 * time.Millisecond

// promisePlan is what the next write does to the promises.
type promisePlan struct {
	// promises are the new entries, in the order of standbyState.shares.
	promises []quota.Promise
	// released are the new values of quota.PromiseEntry.Released, in the same order.
	released []int64
	// amount is what the write can reserve for requests without touching promised units.
	amount int64
	// due is true if the change to the promises is worth a write even if amount is 0.
	due bool
}

// planPromises decides the entries of the next record, which should also reserve amount for
// requests. It keeps the sum of reserved and promised units within the limit, and gives requests
// priority over larger promises.
func (l *Ledger) planPromises(now time.Time, amount int64) promisePlan {
	s := &l.standby
	l.reviewShares(now)

	// First, lower each entry to what its node may still hold.
	plan := l.lowestEntries(now)
	var all, live quota.Promise // These sum what stays withheld, for all nodes and for those that are not silent.
	entries := 0
	for i, share := range s.shares {
		p := plan.promises[i]
		share.unrecorded = minPromise(share.unrecorded, p)
		plan.due = plan.due || share.unrecorded != quota.Promise{}
		plan.due = plan.due || plan.released[i] != share.released
		left := max(p.Ceiling-share.reserved, 0)
		all.Ceiling += left
		all.Next += p.Next
		if !share.silent {
			live.Ceiling += left
			live.Next += p.Next
		}
		if p.Hold > 0 {
			entries++
		}
	}

	// After a higher total or a lower limit, the stored promises can block the units that are free.
	if l.rest() < s.withheld+l.carried.standby.withheld && all.Ceiling < s.withheld {
		plan.due = true
	}

	// Second, reserve what the entries leave, and recall promises if that is too little.
	plan.amount = max(min(amount, l.rest()-all.Ceiling-l.carried.standby.withheld), 0)
	l.recall(now, plan.amount < amount)

	// Third, raise the entries with what is left.
	current, next := l.targetTotals(now)
	room := quota.Promise{Ceiling: min(current, l.reachable()-l.carried.standby.withheld-plan.amount) - live.Ceiling, Next: next - live.Next}
	for i, share := range s.shares {
		p := &plan.promises[i]
		if l.closed || !share.followsThisLedger() || share.silent || share.ended || p.Hold == 0 && entries >= maxStandbyShares {
			continue
		}
		if p.Hold == 0 {
			entries++
		}
		plan.due = l.raise(now, share, p, &room) || plan.due
	}

	// An entry that is given up is worth a write. That is decided last, because an entry that was
	// raised again would be written unchanged, over and over.
	for i, share := range s.shares {
		p := plan.promises[i]
		plan.due = plan.due || (share.ended || share.silent || p.Hold == 0) && p != share.stored
	}
	s.plannedAt = now
	return plan
}

// lowestEntries is a plan in which each share has the least that the record has to show for it.
func (l *Ledger) lowestEntries(now time.Time) promisePlan {
	s := &l.standby
	merged := l.mergeTarget(now)
	plan := promisePlan{promises: make([]quota.Promise, len(s.shares)), released: make([]int64, len(s.shares)), due: s.uncounted > 0}
	for i, share := range s.shares {
		p := share.upperBound()
		if l.expired(now, share) {
			p.Next = 0
		}
		p, plan.released[i] = share.entryWhileAbsent(p)
		if p.Ceiling <= share.reserved && p.Next == 0 && (share.silent || l.params.Standby == 0 || l.retired) {
			p = quota.Promise{}
		}
		plan.promises[i] = p
	}
	for i, share := range s.shares {
		if merged >= 0 && l.isMergeable(now, share) {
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
func (l *Ledger) raise(now time.Time, share *standbyShare, p, room *quota.Promise) (due bool) {
	target := l.target(now, share)
	if target.Ceiling <= share.reserved && target.Next == 0 {
		// The node should have nothing, but its promise can be recalled only after a fencing write.
		return !share.fenced && *p != quota.Promise{}
	}
	p.Ceiling = max(p.Ceiling, share.reserved)
	more := quota.Promise{Ceiling: max(min(target.Ceiling-p.Ceiling, room.Ceiling), 0), Next: max(min(target.Next-p.Next, room.Next), 0)}
	room.Ceiling -= more.Ceiling
	room.Next -= more.Next
	*p = quota.Promise{Ceiling: p.Ceiling + more.Ceiling, Next: p.Next + more.Next, Hold: max(p.Hold, target.Hold)}
	gains := func(before, after, target int64) bool { return after-max(before, 0) > target/8 }
	return !share.fenced || p.Hold > share.stored.Hold || gains(share.stored.Next, p.Next, target.Next) ||
		gains(share.stored.Ceiling-share.reserved, p.Ceiling-share.reserved, target.Ceiling-share.reserved)
}

// reviewShares marks the shares of nodes that have fallen silent.
func (l *Ledger) reviewShares(now time.Time) {
	s := &l.standby
	if s.otherWriterAt.IsZero() {
		s.otherWriterAt = now
	}
	for _, share := range s.shares {
		if share.confirmedAt.IsZero() {
			share.confirmedAt = now
		}
		share.silent = share.absent || now.Sub(share.confirmedAt) > silence || share.account != nil && share.account != l.accounts[share.node]
	}
	s.updateTotals()
}

// expired reports whether a node's last promise has ended, whichever leader made it.
func (l *Ledger) expired(now time.Time, share *standbyShare) bool {
	hold := time.Duration(quota.Stretch(maxPromise(share.stored, share.unrecorded).Hold))
	return share.silent && now.Sub(share.promisedAt) > hold && now.Sub(l.standby.otherWriterAt) > hold+Lead
}

// recall arranges for nodes to be sent their smaller promises at once. blocked says that a write
// cannot reserve all that it should until they confirm.
func (l *Ledger) recall(now time.Time, blocked bool) {
	s := &l.standby
	s.recalling = blocked
	if now.Sub(s.recalledAt).Abs() < time.Duration(quota.Delay) || !blocked && l.carried.standby.shortfall == 0 {
		return
	}
	s.recalledAt = now
	for _, share := range s.shares {
		if share.fenced && !share.silent && !share.ended {
			l.news = append(l.news, share.node)
		}
	}
}

// beginWrite records that a plan is being written, and returns the entries for the record, or nil
// if there are none.
func (l *Ledger) beginWrite(plan promisePlan) *[]quota.PromiseEntry {
	var entries []quota.PromiseEntry
	for i, share := range l.standby.shares {
		share.writing = plan.promises[i]
		share.fencing = share.followsThisLedger()
		// An entry is kept even without a promise. If the node has missed the response, a later
		// leader can then tell which of its reserved units are counted already.
		if share.writing != (quota.Promise{}) || plan.released[i] > 0 || share.reserved > share.counted || share.reserved > 0 && !share.abandoned {
			entries = append(entries, quota.PromiseEntry{
				Node: share.node, Holder: share.fileID, Promise: share.writing, Drawn: share.reserved, Released: plan.released[i],
			})
		}
	}
	l.standby.updateTotals()
	if entries == nil {
		return nil
	}
	return &entries
}
