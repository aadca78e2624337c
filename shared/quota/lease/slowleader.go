package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// After each response the node leaves its standby share to the leader's pool for a second (standby.go).
// A slow leader cannot lend it out in that time, so the share would serve nobody. This file detects such
// a leader, and lets the node use the share itself.

const (
	// slowForBucket is the round-trip time from which the pool's loan of a standby share ends before the node's
	// next report can renew it.
	slowForBucket = quota.StandbyAfter * 7 / 10
	// SlowRoundTrip is the round-trip time from which borrowed slots expire in transit. A loan has to last for two
	// round trips: the owner's confirmation, and the borrower's report.
	SlowRoundTrip = quota.StandbyAfter * 4 / 10
)

// responses is the timing of the leader's responses.
type responses struct {
	// lastAt is when the last response arrived, and roundTrip how long it took.
	lastAt, roundTrip int64
	// steadySince is when responses last resumed after a gap of quota.StandbyAfter or more.
	steadySince int64
	// If the node falls back to its standby share again before relapseUntil, the leader stalls
	// repeatedly.
	relapseUntil int64
}

func (r *responses) note(now, reportedAt int64) {
	if now-r.lastAt >= quota.StandbyAfter {
		r.steadySince = now
	}
	r.lastAt, r.roundTrip = now, now-reportedAt
}

// isLeaderUnsteady reports whether the leader has stalled twice in a row, and has not responded for a
// whole second since. Each change between the pool and the standby share loses tokens.
func (l *Lease) isLeaderUnsteady(now int64) bool {
	return l.standby.active && l.standby.beginsAt < l.responses.relapseUntil && now-l.responses.steadySince < quota.StandbyAfter
}

// isLeaderSlow reports whether the last response took too long for the pool to be of use.
func (l *Lease) isLeaderSlow() bool {
	if l.sliding() {
		return l.responses.roundTrip >= SlowRoundTrip
	}
	return l.pooled() && l.responses.roundTrip >= slowForBucket
}

// prefersStandby reports whether the node treats a slow or unsteady leader's response as lost, and only renews its
// lease by it. The node then uses its standby share. A response that reduces the share always applies, or a lowered
// limit would never take effect.
func (l *Lease) prefersStandby(now int64, a quota.Answer) bool {
	isSameLimit := a.Term == l.last.Term && a.Window == l.last.Window
	keepsShare := a.Standby >= l.last.Standby && a.TargetRate >= l.held.Rate
	return l.last.Standby > 0 && isSameLimit && keepsShare && (l.isLeaderSlow() || l.isLeaderUnsteady(now))
}

// Supply says whether a lease has a source of tokens, and why not.
type Supply uint8

// The supplies of a lease.
const (
	Supplied   Supply = iota // it has a share, or can borrow from the pool
	Unsupplied               // no leader has given it a share, or the share has expired
	SlowLeader               // it has no standby share, and the leader is too slow to lend
	ZeroLimit                // the limit is 0, so there are no shares
)

// SupplyOf returns the supply of a lease.
func SupplyOf(now int64, l *Lease) Supply {
	s := l.Status(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case s.Mode == None, s.Mode == Closed:
		return Unsupplied
	case l.last.Every == limit.Never:
		return ZeroLimit
	case s.Standby == 0 && l.isLeaderSlow():
		return SlowLeader
	case s.Held.Rate == 0 && !s.Thin:
		return Unsupplied
	}
	return Supplied
}

// AwaitsSlowLeader reports whether a slow leader, and not the limit, is why a rate cannot pay a cost: the
// node has no share, or the tokens are free elsewhere.
func (w *Window) AwaitsSlowLeader(now, cost int64) bool {
	l := w.Lease()
	if l == nil {
		return false
	}
	supply := SupplyOf(now, l)
	l.mu.Lock()
	defer l.mu.Unlock()
	isFreeElsewhere := l.last.Spare >= min(cost, maxCost)*micro
	return l.responses.roundTrip >= SlowRoundTrip && (supply == Unsupplied || supply == SlowLeader || isFreeElsewhere)
}
