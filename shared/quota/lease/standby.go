package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Sliding windows, and limits too small to divide among the nodes ("thin" ones), are pooled: the leader
// lends tokens as nodes need them. To survive an outage of the leader, each node also owns a standby
// share. The pool uses that share while the node gets responses, and the node takes it back when they
// stop. The two never use it at the same time; docs/internals/limit-model.md explains why.
//
// l.held is the node's current rate and capacity. In the leader's last response, l.last, Standby is the
// capacity of the standby share, and Reserve is how many free tokens the node may keep.

// standby is the state of that share. Each new response replaces all three fields.
type standby struct {
	// beginsAt is when the node takes its share back, unless another response arrives first.
	beginsAt int64
	// loanEnd is when the tokens or slots that the node has borrowed expire.
	loanEnd int64
	// active is true once the node has taken its share back.
	active bool
}

// pooled reports whether the limit is thin or a sliding window. Only those have a Stamp.
func (l *Lease) pooled() bool { return l.last.Stamp != 0 }

// reclaimedCapacity is the capacity of the standby share while the node uses it, and 0 otherwise.
func (l *Lease) reclaimedCapacity() int64 {
	if l.standby.active {
		return l.last.Standby
	}
	return 0
}

// beginStandby takes the share back from the pool. The pool may have used it until now, so the node
// keeps only the tokens that it has. Added slots count as just used.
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

// reshapePooled sizes the bucket or the slots to the node's share, and adds the granted tokens. Granted
// slots are always free.
func (l *Lease) reshapePooled(now, add int64) {
	l.refunded += uint64(l.bucket.TakeExcess(now))
	share := limit.Share{Capacity: max(l.held.Capacity, l.reclaimedCapacity())}
	own := min(l.last.Reserve, l.last.Standby)
	if l.standby.active {
		share.Rate, own = l.held.Rate, l.last.Standby
	}
	if l.last.Window == 0 { // The limit is a token bucket.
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

// tidyPooled gives back to the leader the free tokens or slots that the node may not keep, the capacity
// of spent tokens, and the rate that the leader has asked for. urgent means a report ahead of schedule.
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
	// Without Now, the leader grants only the tokens that a request lacks, so keep the others.
	case urgent && !l.last.Now:
		left.Capacity = l.bucket.Level(now)
	default:
		tokens = l.bucket.Withdraw(now, l.last.Reserve)
		left.Capacity = min(l.bucket.Level(now), l.held.Capacity-tokens)
	}
	l.giveBack(now, left, tokens)
	l.updateExpiry()
}

// PostponeStandby lets the next report omit the lease: the leader's last response about other limits then delays
// the use of the standby share. That response arrived at receivedAt, for the report of sentAt. The result is false
// if the lease cannot be omitted, because its standby share is in use.
func (l *Lease) PostponeStandby(receivedAt, sentAt int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.standby.active {
		return false
	}
	l.standby.beginsAt = max(l.standby.beginsAt, receivedAt+quota.StandbyAfter)
	l.omitted = sentAt
	l.waiting = false // An urgent report gets no response about a lease that it omits.
	return true
}
