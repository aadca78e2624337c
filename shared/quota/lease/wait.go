package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// A request that the node's share cannot pay may still get tokens from the leader or from a refill. This
// file estimates when, and decides whether the request waits or is refused.
//
// l.last is the leader's newest response (quota.Answer). Its Seq is 0 until that leader has sent figures,
// and Pace is the cluster's rate for waiting requests.

// failoverTime is for how long after the leader's last response the node expects a new leader.
const failoverTime = 15 * quota.Second

// handoverWait is how long requests wait for a pooled bucket (standby.go) after the node has changed leaders or
// begun to use its standby share. The old pool's tokens are lost then, and new ones have to be earned.
const handoverWait = quota.Second

// Queue lets a request wait that the limiter has refused with d. The cost is in micro-tokens. Queue
// returns nil if waiting is of no use, and the request is then refused.
func (l *Lease) Queue(now, cost int64, d limit.Decision, t Turn) *Ask {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(now) // The periodic update may be late, which must not cause a refusal.
	maxWait, slowLeaderWait := l.loanWait(now), int64(unheard)
	if l.last.Spare > 0 {
		slowLeaderWait *= 2 // Recalling tokens from other nodes takes a second round trip.
	}
	// If the cluster's rate (Pace) pays for the request within handoverWait, it also waits through a change of
	// leader.
	if l.pooled() && !l.sliding() && quota.TimeFor(cost+l.queue.ahead(t.Arrived), l.last.Pace) <= handoverWait {
		maxWait, slowLeaderWait = max(maxWait, l.handoverAt+handoverWait-now), quota.StandbyAfter+handoverWait
	}
	// The request has to wait for its turn if it or a queued ("patient") request has a deadline, or if the limit is
	// a sliding window. Otherwise only a loan from the leader can help.
	if t.Deadline != 0 || l.sliding() || l.queue.patient.Load() > 0 {
		maxWait = max(maxWait, t.Deadline-now, 0)
		if l.untilTurn(now, cost, t) > maxWait {
			return nil
		}
	} else if maxWait <= 0 && l.level(now) < cost {
		return nil
	}
	if l.last.Seq == 0 { // The bucket has no share yet, so its own wait means nothing.
		d.RetryAfter = min(d.RetryAfter, quota.Second)
	}
	grace := int64(0)                                       // This extra wait ends when the leader responds.
	if l.pooled() && !l.standby.active && t.Deadline == 0 { // A slow leader is no reason to refuse.
		grace = max(slowLeaderWait-maxWait, 0)
	}
	a := l.queue.enter(now, cost, d, t, now+maxWait, grace)
	if l.namesCosts() {
		// The refusal has triggered a report, but that may have been sent without this cost.
		l.bucket.SignalLowWater()
	}
	return a
}

// loanWait is how long a request without a deadline waits for tokens that the leader may lend.
func (l *Lease) loanWait(now int64) int64 {
	switch {
	case now < l.renewalDue:
		return l.renewalDue - now // See pause.go.
	case l.standby.active:
		return 0
	case l.last.Wait > 0:
		return l.last.Wait
	case l.last.Seq == 0 && l.queue.activity.hasLeader(now):
		// The lease belongs to a budget that was idle. Its first grant takes longer, because the leader renews its
		// lock first.
		return l.start + patience - now
	case l.last.Seq == 0:
		// The limit is new at this node. If there is a leader, the first share is on its way.
		return l.start + unheard - now
	case l.last.Lends && l.silence(now) < quota.Fresh/4+unheard:
		// The leader has tokens to lend. It responds this rarely to an idle node, so the silence is no sign of
		// failure.
		return 4 * quota.Delay
	}
	return 0
}

// rivalsOf is how many other nodes are expected to compete with a request. That is only a guess, so it
// does not count against the retry of a request that the provider has throttled.
func (l *Lease) rivalsOf(t Turn) int64 {
	if t.Repeats {
		return 0
	}
	return l.last.Rivals
}

// untilTurn is waitTime for a request that joins the queue.
func (l *Lease) untilTurn(now, cost int64, t Turn) int64 {
	rivals := l.rivalsOf(t)
	// If requests in this queue time out, other nodes take their tokens. So the queue's deadlines shorten nothing.
	if rivals > 0 {
		return l.waitTime(now, cost, min(l.queue.ahead(t.Arrived), quota.MaxCapacity), rivals)
	}
	return l.limiter.untilTurn(now, cost, t, func(cost, ahead int64) int64 { return l.waitTime(now, cost, ahead, 0) })
}

// waitTime estimates the time until a request is served. ahead is the cost of the requests before
// it in the queue.
func (l *Lease) waitTime(now, cost, ahead, rivals int64) int64 {
	cost, ahead = l.afterRefunds(cost, ahead)
	ownWait, sinceResponse := l.estimate(now, cost, ahead), now-l.start
	if l.leased {
		sinceResponse = l.silence(now)
	}
	switch {
	case now < l.renewalDue:
		return 0
	case l.last.Pace > 0 && sinceResponse < quota.StandbyAfter+quota.Tick && !l.standby.active: // The figures are current.
		return min(ownWait, l.clusterWaitTime(now, cost, ahead, rivals))
	case ownWait == limit.Never && sinceResponse < failoverTime && !l.leaving && (l.last.Seq == 0 || l.last.Every != limit.Never):
		return 0 // Only a leader can serve the request, one is expected, and the limit is not 0 (Every).
	}
	return ownWait
}

// clusterWaitTime is waitTime by the leader's last figures for the whole limit. Nodes with waiting
// requests take turns, so each of the others gets as much in the meantime as this node does.
func (l *Lease) clusterWaitTime(now, cost, ahead, rivals int64) int64 {
	last, since := &l.last, l.silence(now)
	missing := cost + ahead + min(int64(min(float64(rivals)*float64(cost+ahead), quota.MaxCapacity)), last.Backlog) - l.freeElsewhere()
	if !l.sliding() {
		return max(quota.TimeFor(missing-l.bucket.Balance(now), last.Pace)-since, 0)
	}
	// A sliding window frees its first slot at next, and perWindow slots in each further round of one window. The
	// caps on rounds prevent overflow.
	level, next, _ := l.slots.state(now)
	missing -= level
	if missing <= 0 {
		return 0
	}
	if elsewhere := max(last.Next-since, 0); next == 0 || (last.Next > 0 && elsewhere < next) {
		next = elsewhere
	}
	perWindow, _ := quota.Earned(last.Pace, last.Window, 0)
	rounds := min((missing-1)/max(perWindow+1, cost), quota.Second)
	return next + min(rounds, (limit.Never-next)/(last.Window+quota.Margin))*(last.Window+quota.Margin)
}

// freeElsewhere is the free tokens of the pool and the other nodes by the leader's last response, plus
// those that this node has given back since.
func (l *Lease) freeElsewhere() int64 {
	return l.last.Spare + l.loanReturns.unconfirmed(l.returned.Tokens+l.allRefunds())
}

// silence is the age of the leader's last figures. A response to a report that omits the lease renews
// them too.
func (l *Lease) silence(now int64) int64 { return now - max(l.renewed, l.omitted) }
