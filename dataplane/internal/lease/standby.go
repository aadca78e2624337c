package lease

import (
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// standby is the state of a share that the leader's pool may use while the node hears the
// leader: that of a thin limit, or of a sliding window. See docs/internals/limit-model.md.
type standby struct {
	from   int64 // without another answer the node uses the share itself from then on
	lent   int64 // what the node has borrowed ends then
	active bool
}

func (l *Lease) pooled() bool { return l.last.Stamp != 0 }

// restored is the capacity that the node has taken back from the pool, its own included.
func (l *Lease) restored() int64 {
	if l.standby.active {
		return l.last.Standby
	}
	return 0
}

// standBy takes the share back. What was lent to the pool may have been used until now, so it
// comes back as an empty bucket, or as slots that were just used.
func (l *Lease) standBy(now int64) {
	l.shrink(now, l.kept())
	l.standby.active = true
	if !l.sliding() {
		l.handoverAt = now
	}
	l.spare.Store(0)
	if l.sliding() {
		l.slots.shape(now, l.last.Standby, l.last.Standby, l.last.Standby-l.held.Capacity)
	}
	l.reshape(now, 0)
	l.queue.wake()
}

// reshapePooled makes the supply what the node holds. Slots are always granted free.
func (l *Lease) reshapePooled(now, add int64) {
	l.refunded += uint64(l.bucket.TakeExcess(now))
	share := limit.Share{Capacity: max(l.held.Capacity, l.restored())}
	own := min(l.last.Reserve, l.last.Standby)
	if l.standby.active {
		share.Rate, own = l.held.Rate, l.last.Standby
	}
	if l.last.Window == 0 {
		l.slots.shape(now, 0, 0, 0)
		l.slots.window.Store(0)
		l.bucket.Reshape(now, share, add)
		return
	}
	if l.slots.window.Swap(l.last.Window) == 0 {
		l.bucket.Reshape(now, limit.Share{}, 0)
	}
	l.slots.shape(now, share.Capacity, own, 0)
}

// tidyPooled returns what was borrowed and is free, and what the leader has asked for.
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
		l.last.Spare = l.spare.Add(tokens)
	case urgent: // they may be a part of what a request waits for
		left.Capacity = l.bucket.Level(now)
	default:
		tokens = l.bucket.Withdraw(now, 0)
	}
	l.giveBack(now, left, tokens)
}
