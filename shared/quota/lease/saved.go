package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Save is what the next incarnation may go on with when it finds no leader: the
// rate, the capacity that it would keep itself, and the end. When it has become less than
// what was kept last, it has to be kept before a report leaves that returns the
// difference; a plain write is enough, because a saved lease is worth
// nothing after the machine has crashed too. Its clock began anew then, so keep
// the machine's boot id beside it. Until is on the clock of this process.
func (l *Lease) Save() quota.Saved {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.leased {
		return quota.Saved{}
	}
	if l.pooled() {
		if l.last.Standby == 0 {
			return quota.Saved{}
		}
		return quota.Saved{Holding: quota.Holding{Rate: l.held.Rate}, Until: l.until, Standby: l.last.Standby, Window: l.last.Window}
	}
	return quota.Saved{Holding: l.keptWithoutLeader(), Until: l.until}
}

// Less reports whether a is not covered by what was kept as b.
func Less(a, b quota.Saved) bool {
	return a.Rate < b.Rate || a.Capacity < b.Capacity || a.Until < b.Until || a.Standby < b.Standby || a.Window != b.Window
}

// Restore lets a new lease go on at a saved rate, with no token in hand. It does
// nothing after the end or after the first answer. Do not call it for a node
// that the members' list calls dead: its share has been given away.
func (l *Lease) Restore(now int64, s quota.Saved) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leased || !s.Possible() || now >= s.Until {
		return
	}
	l.queue.activity.wakeLocked(now)
	l.leased, l.aged = true, true
	l.renewed, l.until = now-quota.Fresh, s.Until
	l.held = s.Holding
	l.received = l.received.Plus(quota.Part{Holding: s.Holding})
	l.last.TargetRate, l.last.Reserve = s.Rate, s.Capacity
	if s.Standby > 0 { // the pool may still be using the share of the process before
		l.last.Stamp, l.last.Standby, l.last.Window = -1, min(s.Standby, quota.MaxCapacity), s.Window
		l.standby.beginsAt = l.start + quota.StandbyAfter
	}
	l.reshape(now, 0)
	l.updateExpiry()
}

// Revoke ends a lease that was restored and that nobody has answered since: its
// share has been given away.
func (l *Lease) Revoke(now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leased && l.last.Term == 0 {
		l.until = now
		l.expire(now)
	}
}

// Status is a lease at one moment.
type Status struct {
	Mode     Mode
	Held     quota.Holding // what the node may use from now on
	Level    int64         // micro-tokens of it in hand
	Admitted int64         // micro-tokens taken and not refunded so far
	Silent   int64         // nanoseconds since the newest report that was answered; limit.Never
	Left     int64         // nanoseconds until the lease ends; limit.Never
	Open     bool          // it goes on without end and may exceed the limit
	Thin     bool          // its tokens come from the leader's pool
	Standby  int64         // the capacity that it has without a leader, if it is thin or sliding
	Pooled   bool          // its rate earns in the leader's pool
	Term     uint64        // of the leader's accounts, and all that went in and out
	Received quota.Sum
	Returned quota.Sum
}

// Status is how the lease stands at now. It changes nothing.
func (l *Lease) Status(now int64) Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Status{
		Silent: limit.Never,
		Thin:   l.last.Wait > 0, Term: l.last.Term, Received: l.received, Returned: l.returned,
	}
	s.Admitted, _ = l.counts(now)
	if !l.leased {
		return s
	}
	s.Silent = now - l.renewed
	s.Left = limit.Never
	if l.until != quota.Forever {
		s.Left = max(l.until-now, 0)
	}
	s.Held, s.Standby, s.Pooled = l.held, l.last.Standby, l.pooled() && !l.standby.active
	switch {
	case s.Left == 0:
		s.Mode, s.Held, s.Standby = Closed, quota.Holding{}, 0
	case l.standby.active:
		s.Mode, s.Held.Capacity = Holding, s.Standby
		s.Open = l.until == quota.Forever
	case l.aged || s.Silent >= quota.Fresh:
		s.Mode, s.Held = Holding, l.keptWithoutLeader()
		s.Open = l.until == quota.Forever
	default:
		s.Mode = Leased
	}
	if !s.Pooled || !l.bucket.Ended(now) {
		s.Level = min(l.level(now), s.Held.Capacity)
	}
	return s
}
