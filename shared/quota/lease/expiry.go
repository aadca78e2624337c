package lease

import "apiproxy.internal/shared/quota"

// A node that is cut off must stop using its share before the leader reassigns it. Without responses, a
// lease first gives up its burst tokens (it is then "aged"), and later ends at l.until. Aging
// counts from l.renewed, the send time of the last report that got a response (l.last). For pooled limits
// and standby shares, see standby.go.

// expire applies the effects of the leader's silence that are due at now.
func (l *Lease) expire(now int64) {
	if !l.leased {
		return
	}
	l.noticePause(now)
	if !l.aged && now >= l.renewed+quota.Fresh-early {
		l.shrink(now, l.keptWithoutLeader())
		l.aged = true
	}
	if l.pooled() && !l.standby.active && now >= l.standby.beginsAt {
		l.beginStandby(now)
	}
	if now >= l.until {
		l.drop(now)
	}
	l.updateExpiry()
}

// keptWithoutLeader is the part of the node's share that it may go on using without a leader.
func (l *Lease) keptWithoutLeader() quota.Holding {
	if l.pooled() {
		return quota.Holding{Rate: l.held.Rate, Capacity: min(l.held.Capacity, l.last.Standby)}
	}
	if l.aged {
		// The share is reduced already. A restored one must not be reduced again, because its usual cost is not
		// saved.
		return l.held
	}
	return l.held.Aged(l.last.Reserve, l.one())
}

// updateExpiry sets until when the bucket and the slots may be used, so that requests stop in time even
// if expire runs late. Call it after the lease or the bucket has changed.
func (l *Lease) updateExpiry() {
	end := l.until
	l.slots.setExpiry(end)
	switch {
	case l.sliding(), l.standby.active: // These last as long as the lease.
	// The tokens fit in the node's own standby share, which no other node can claim.
	case l.pooled() && l.held.Capacity <= l.last.Standby:
	case l.pooled(): // The tokens are borrowed.
		end = min(end, l.standby.loanEnd)
	case !l.aged: // The bucket still has burst tokens.
		end = min(end, l.renewed+quota.Fresh)
	}
	l.bucket.End(end)
}

// drop gives the whole share back to the leader, including the standby share.
func (l *Lease) drop(now int64) {
	if l.last.Standby > 0 {
		l.last.Standby = 0
		l.reshape(now, 0)
	}
	l.shrink(now, quota.Holding{})
}

// shrink reduces the share to left. The rest goes back to the leader, with the tokens that no longer
// fit.
func (l *Lease) shrink(now int64, left quota.Holding) {
	l.giveBack(now, left, l.withdraw(now, max(left.Capacity, l.reclaimedCapacity())))
}
