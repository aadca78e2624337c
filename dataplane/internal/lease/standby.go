package lease

import (
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// standby is the state of the standby share of a thin limit or a sliding window. While the node
// gets responses, the leader's pool uses the share, and the node borrows from the pool. When the
// responses stop, the node takes the share back. The two never use it at the same time;
// docs/internals/limit-model.md explains why. Each new response replaces all three fields.
type standby struct {
	// beginsAt is when the node takes its share back, unless another response arrives first.
	beginsAt int64
	// loanEnd is when the tokens or slots that the node has borrowed expire.
	loanEnd int64
	// active is true once the node has taken its share back.
	active bool
}

// pooled reports whether the limit is thin or a sliding window. The leader's pool then lends to the
// node as it needs.
func (l *Lease) pooled() bool { return l.last.Stamp != 0 }

// reclaimedCapacity is the capacity of the standby share while the node uses it, and 0 otherwise.
func (l *Lease) reclaimedCapacity() int64 {
	if l.standby.active {
		return l.last.Standby
	}
	return 0
}

// beginStandby takes the share back from the pool. The pool may have used it until now, so all but
// the node's stock comes back empty, or as slots that were just used.
func (l *Lease) beginStandby(now int64) {
	l.shrink(now, l.keptWithoutLeader())
	l.standby.active = true
	if !l.sliding() {
		l.handoverAt = now
	}
	l.spare.Store(0)
	l.theirEstimates.Store(0)
	if l.sliding() {
		l.slots.setSize(now, l.last.Standby, l.last.Standby, l.last.Standby-l.held.Capacity)
	}
	l.reshape(now, 0)
	l.queue.wake()
}

// reshapePooled sets the bucket or the slots to what the node holds, and adds the granted tokens.
// Granted slots are always free.
func (l *Lease) reshapePooled(now, add int64) {
	l.refunded += uint64(l.bucket.TakeExcess(now))
	share := limit.Share{Capacity: max(l.held.Capacity, l.reclaimedCapacity())}
	own := min(l.last.Reserve, l.last.Standby)
	if l.standby.active {
		share.Rate, own = l.held.Rate, l.last.Standby
	}
	if l.last.Window == 0 {
		l.slots.setSize(now, 0, 0, 0)
		l.slots.window.Store(0)
		l.bucket.Reshape(now, share, add)
		return
	}
	if l.slots.window.Swap(l.last.Window) == 0 {
		l.bucket.Reshape(now, limit.Share{}, 0)
	}
	l.slots.setSize(now, share.Capacity, own, 0)
}

// tidyPooled returns the free tokens or slots that the node may not keep, the capacity of spent
// tokens, and the rate that the leader has asked for.
func (l *Lease) tidyPooled(now int64, urgent bool) {
	if l.standby.active {
		return
	}
	left := quota.Holding{Rate: min(l.held.Rate, l.last.TargetRate)}
	var tokens int64
	switch {
	case l.sliding():
		tokens = l.slots.withdraw(now, min(l.last.Reserve, l.last.Standby))
		left.Capacity = l.held.Capacity - tokens
		l.spare.Add(tokens)
	case urgent && !l.last.Now: // An older leader grants only the rest of what a request waits for.
		left.Capacity = l.bucket.Level(now)
	default:
		tokens = l.bucket.Withdraw(now, l.last.Reserve)
		left.Capacity = min(l.bucket.Level(now), l.held.Capacity-tokens)
	}
	l.giveBack(now, left, tokens)
	l.updateExpiry()
}

// PostponeStandby prepares a report that omits the lease and confirms the response that arrived at
// heardAt, to the report at answered. It reports false if the lease has to be named, because its
// standby share has begun.
func (l *Lease) PostponeStandby(heardAt, answered int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.standby.active {
		return false
	}
	l.standby.beginsAt = max(l.standby.beginsAt, heardAt+quota.StandbyAfter)
	l.omitted = answered
	l.waiting = false // An urgent report gets no response about a lease that it omits.
	return true
}
