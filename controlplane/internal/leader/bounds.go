package leader

import (
	"maps"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// After a takeover, the new leader must withhold all that an unreachable node may hold. So each node's stored
// member entry has an upper bound of its share of each limit; see ledger.Bound. This file writes those bounds, and
// keeps the ledgers' grants within them.
//
// A decrease applies before it is written. An increase applies only once it is stored, and the leader has renewed
// its lock after that (Leader.confirmed). Only then is the next leader certain to read it.

const (
	// maxStoring limits concurrent writes of bounds, so that they do not delay those of breakers in the same queue.
	maxStoring = 64
	// reduceEvery is how often at most a bound is lowered to follow a shrinking share or an expiring lease.
	reduceEvery = 10 * quota.Second
)

// bounds is the state of the entry of one node process. Times are on the leader's clock.
//
// A change passes three steps: propose sets written, boundsStored sets stored, and confirmBounds
// copies written to allowed. The node is in Leader.storing from the first step to the last, and
// written does not change meanwhile. allowed never exceeds written, so whichever entry the next
// leader reads covers all that this one grants.
type bounds struct {
	// written is the newest value that was handed to the store. It is replaced, never modified.
	written *wire.Bounds
	// writtenAt is when its last write began, which decides when a failed write is retried.
	writtenAt int64
	// reducedAt is when the bounds last had a chance to fall; see reduceEvery.
	reducedAt int64
	// stored says that the store has confirmed written, which it did at storedAt.
	stored   bool
	storedAt int64
	// allowed caps the ledgers' grants, by limit. It is nil until the first bounds are confirmed and
	// while written is Silent (see isSilent); the node then gets no lease at all.
	allowed map[string]wire.Bound
}

// writeMember stores an entry with the bounds that its node needs now.
func (l *Leader) writeMember(now time.Time, m wire.Member) {
	m.Time, m.Epoch = now.UTC(), l.epoch
	if n := l.nodes[m.Node]; n != nil && n.dead {
		n.bounds = bounds{}
		delete(l.storing, m.Node)
	} else if n != nil {
		m.Bounds = l.propose(l.clock(now), m.Node, n)
	}
	l.effects.WriteMember(m)
}

// propose returns the bounds to write for a node. Those that are lower than the allowed ones apply at once.
func (l *Leader) propose(now int64, id string, n *node) *wire.Bounds {
	b := &n.bounds
	b.writtenAt = now
	if l.storing[id] == n {
		// Repeat the change in progress. If each write replaced it, a slow store would never confirm any.
		return b.written
	}
	next := l.requiredBounds(now, id, n)
	mayReduce := next.Silent || now-b.reducedAt >= reduceEvery
	if mayReduce {
		b.reducedAt = now
	}
	for name, old := range b.allowed {
		x := next.Limits[name]
		// Rate and Standby follow the load, so keep them through a brief dip, which would otherwise cause two
		// writes. A Rate of MaxRate only stands for an unknown share, and is replaced at once.
		if !mayReduce && x.Rate > 0 && old.Rate < quota.MaxRate {
			x.Rate, x.Standby = max(x.Rate, old.Rate), max(x.Standby, old.Standby)
			next.Limits[name] = x
		}
		b.allowed[name] = wire.Bound{Rate: min(old.Rate, x.Rate), Usual: min(old.Usual, x.Usual), Hold: min(old.Hold, x.Hold), Standby: min(old.Standby, x.Standby)}
	}
	if next.Silent {
		b.allowed = nil
	}
	l.allow(id, n)
	b.written, b.stored, l.storing[id] = next, false, n
	return next
}

// requiredBounds covers the shares that this leader and earlier ones have granted to a node. n.past has
// the bounds from the earlier ones; their remaining leases are carried over.
func (l *Leader) requiredBounds(now int64, id string, n *node) *wire.Bounds {
	b := &wire.Bounds{Limits: make(map[string]wire.Bound), Silent: l.isSilent(id, n)}
	left := func(x ledger.Bound) int64 { return ledger.Inherited{Bound: x, Silent: n.past.Silent}.End() - now }
	// For the duration Unknown, an earlier leader's lease may give the node any part of any limit. Store the rest
	// of that time, and at least 1, because 0 means that there is no such lease.
	if d := left(ledger.Unbounded(n.past.Unknown)); n.past.Unknown > 0 && d > 0 {
		b.Unknown = max(ledger.HoldFor(d, b.Silent), 1)
	}
	for name, x := range n.past.Limits { // A removed limit has no ledger, but may be put back.
		if d := left(ledger.Bound(x)); l.limits[name] == nil && d > 0 {
			x.Hold = ledger.HoldFor(d, b.Silent)
			b.Limits[name] = x
		}
	}
	for name, limit := range l.limits {
		if x := limit.Bound(now, id, b.Silent); x.Rate > 0 {
			b.Limits[name] = wire.Bound(x)
		}
	}
	return b
}

// isSilent reports whether a node is gone and all tokens that any leader lent to it have expired.
func (l *Leader) isSilent(id string, n *node) bool {
	m, _ := l.members.Get(id)
	switch {
	case m.State != status.Gone:
		return false
	case n.past.Silent && n.last.Nonce == 0: // It has sent this leader no report.
		return true
	}
	// Lent tokens expire Fresh after the node's last report, plus clock drift. If the node has not followed this
	// leader (heard), a deposed one may have lent it more, which last until End. Time counts only up to the last
	// renewal of the lock (l.confirmed), because a later leader may have lent tokens since.
	return l.confirmed >= m.Seen+quota.Stretch(quota.Fresh) && (n.heard || l.confirmed >= ledger.Inherited{}.End())
}

func (l *Leader) allow(id string, n *node) {
	for name, limit := range l.limits {
		limit.Allow(id, ledger.Bound(n.bounds.allowed[name]))
	}
}

// boundsStored notes that the store has confirmed a node's newest bounds. It asks for a renewal of the leader's
// lock, after which they apply.
func (l *Leader) boundsStored(now time.Time, n *node, m wire.Member) {
	if b := &n.bounds; m.Bounds != nil && m.Bounds == b.written && !b.stored {
		b.stored, b.storedAt = true, l.clock(now)
		l.effects.Renew()
	}
}

// confirmBounds applies the bounds that were stored before the last renewal of the leader's lock.
func (l *Leader) confirmBounds() {
	for id, n := range l.storing {
		b := &n.bounds
		if !b.stored || b.storedAt > l.confirmed {
			continue
		}
		delete(l.storing, id)
		if !b.written.Silent {
			b.allowed = maps.Clone(b.written.Limits)
			l.allow(id, n)
		}
	}
}

// updateBounds rewrites a node's entry. It does nothing while that entry or too many others are being written, if a
// later leader exists, or if the lock was not renewed lately, which suggests that the store is unavailable.
func (l *Leader) updateBounds(now time.Time, id string) {
	if l.storing[id] != nil || len(l.storing) >= maxStoring || l.later != 0 || l.clock(now)-l.confirmed > quota.Fresh {
		return
	}
	if m, ok := l.members.Get(id); ok && !m.Dead() {
		l.writeMember(now, m.Entry())
	}
}

// reviewBounds retries a failed write, and reduces bounds that have become too high.
func (l *Leader) reviewBounds(now time.Time, m membership.Node, n *node) {
	b, clock := &n.bounds, l.clock(now)
	switch {
	case l.storing[m.ID] != nil:
		if !b.stored && l.confirmed >= b.writtenAt+quota.Second {
			l.writeMember(now, m.Entry())
		}
	case b.written == nil, b.written.Silent != l.isSilent(m.ID, n),
		clock-b.reducedAt >= reduceEvery && tooHigh(b.written, l.requiredBounds(clock, m.ID, n)):
		l.updateBounds(now, m.ID)
	}
}

// tooHigh reports whether reducing the bounds is worth a write. The margins only save writes; safety does
// not depend on them.
func tooHigh(written, needed *wire.Bounds) bool {
	for name, x := range written.Limits {
		if y := needed.Limits[name]; y.Rate < x.Rate-x.Rate/4 || y.Hold < x.Hold-x.Hold/20 || y.Usual < x.Usual || y.Standby < x.Standby-x.Standby/4 {
			return true
		}
	}
	return needed.Unknown < written.Unknown-written.Unknown/20
}
