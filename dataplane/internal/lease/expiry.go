package lease

import "apiproxy.internal/shared/quota"

// Without responses from a leader, a lease loses its burst tokens and then ends.

// expire does what is due when no answer has come for long.
func (l *Lease) expire(now int64) {
	if !l.leased {
		return
	}
	if !l.aged && now >= l.renewed+quota.Fresh-early {
		l.shrink(now, l.kept())
		l.aged = true
	}
	if l.pooled() && !l.standby.active && now >= l.standby.from {
		l.standBy(now)
	}
	if now >= l.until {
		l.drop(now)
	}
	l.end()
}

// kept is what remains of the holding without a leader.
func (l *Lease) kept() quota.Holding {
	if l.pooled() {
		return quota.Holding{Rate: l.held.Rate, Capacity: min(l.held.Capacity, l.last.Standby)}
	}
	if l.aged { // a restored holding was aged by a rate and a usual cost that are not saved
		return l.held
	}
	return l.held.Aged(l.last.Reserve, l.one())
}

// end tells the bucket when its tokens die, after it was reshaped.
func (l *Lease) end() {
	end := l.until
	l.slots.end(end)
	switch {
	case l.sliding(), l.standby.active:
	case l.pooled():
		end = min(end, l.standby.lent)
	case !l.aged:
		end = min(end, l.renewed+quota.Fresh)
	}
	l.bucket.End(end)
}

func (l *Lease) drop(now int64) {
	if l.last.Standby > 0 {
		l.last.Standby = 0
		l.reshape(now, 0)
	}
	l.shrink(now, quota.Holding{})
}

// shrink returns all beyond left, and tokens beyond its capacity.
func (l *Lease) shrink(now int64, left quota.Holding) {
	l.giveBack(now, left, l.withdraw(now, max(left.Capacity, l.restored())))
}
