package lease

import (
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// failover is for how long after its last answer a leader is expected back.
const failover = 15 * quota.Second

// handover is how long requests wait for a thin limit whose tokens are gone with the leader: the
// next leader's pool begins empty, as does a standby share.
const handover = quota.Second

// Ask is Queue for a request that has just arrived and is not patient.
func (l *Lease) Ask(now, cost int64, d limit.Decision) *Ask {
	return l.Queue(now, cost, d, Turn{Arrived: now})
}

// Queue lets a request wait that the supply has refused by d. It wants so many
// micro-tokens. nil says that there is no use in waiting: it is refused.
func (l *Lease) Queue(now, cost int64, d limit.Decision, t Turn) *Ask {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(now) // a tick that is late does not refuse what the node may still spend
	patience, slow := l.roundTrip(now), int64(unheard)
	if l.pooled() && !l.sliding() && quota.TimeFor(cost+l.queue.ahead(t.Arrived), l.last.Pace) <= handover {
		patience, slow = max(patience, l.handoverAt+handover-now), quota.StandbyAfter+handover
	}
	if t.Deadline != 0 || l.sliding() || l.queue.patient.Load() > 0 {
		patience = max(patience, t.Deadline-now, 0)
		if l.turn(now, cost, min(l.queue.ahead(t.Arrived), quota.MaxCapacity)) > patience {
			return nil
		}
	} else if patience <= 0 && l.level(now) < cost {
		return nil
	}
	if l.last.Seq == 0 { // the bucket knew of no share yet
		d.RetryAfter = min(d.RetryAfter, quota.Second)
	}
	grace := int64(0)
	if l.pooled() && !l.standby.active && t.Deadline == 0 { // a slow leader is no reason to refuse
		grace = max(slow-patience, 0)
	}
	a := l.queue.enter(now, cost, d, t, now+patience, grace)
	if l.namesCosts() {
		l.bucket.SignalLowWater() // the report that the refusal has caused may have left without this cost
	}
	return a
}

// roundTrip is how long a request that is not patient waits for what the leader may lend.
func (l *Lease) roundTrip(now int64) int64 {
	switch {
	case l.standby.active:
		return 0
	case l.last.Wait > 0:
		return l.last.Wait
	case l.last.Seq == 0 && l.queue.activity.isLed(now): // a budget that was idle: the leader renews its lock first
		return l.start + patience - now
	case l.last.Seq == 0: // a limit that is new here: the first share is on its way, if there is a leader
		return l.start + unheard - now
	case l.last.Lends && now-l.renewed < quota.Fresh/4+unheard: // an idle node is answered that rarely
		return 4 * quota.Delay
	}
	return 0
}

// turn is the time until a request is served that has so much ahead of it.
func (l *Lease) turn(now, cost, ahead int64) int64 {
	own, silent := l.estimate(now, cost, ahead), now-l.start
	if l.leased {
		silent = now - l.renewed
	}
	switch {
	case l.last.Pace > 0 && silent < quota.StandbyAfter+quota.Tick && !l.standby.active:
		return min(own, l.shared(now, cost, ahead))
	case own == limit.Never && silent < failover && !l.leaving && (l.last.Seq == 0 || l.last.Every != limit.Never):
		return 0 // only a leader can serve it, and one is expected
	}
	return own
}

// shared is turn by what the leader has said of the whole limit. Nodes take turns, so each rival
// gets as much as this node meanwhile.
func (l *Lease) shared(now, cost, ahead int64) int64 {
	a, since := &l.last, now-l.renewed
	missing := cost + ahead + min(int64(min(float64(a.Rivals)*float64(cost+ahead), quota.MaxCapacity)), a.Backlog) - a.Spare
	if !l.sliding() {
		return max(quota.TimeFor(missing-l.bucket.Balance(now), a.Pace)-since, 0)
	}
	level, next, _ := l.slots.state(now)
	missing -= level
	if missing <= 0 {
		return 0
	}
	if elsewhere := max(a.Next-since, 0); next == 0 || a.Next > 0 && elsewhere < next {
		next = elsewhere
	}
	perWindow, _ := quota.Earned(a.Pace, a.Window, 0)
	rounds := min((missing-1)/max(perWindow+1, cost), quota.Second)
	return next + min(rounds, (limit.Never-next)/(a.Window+quota.Margin))*(a.Window+quota.Margin)
}
