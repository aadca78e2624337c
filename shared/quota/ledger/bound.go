package ledger

import "apiproxy.internal/shared/quota"

// A new leader cannot ask an unreachable node for its share, and would have to withhold the whole limit.
// So each leader stores an upper bound of a node's share before granting the share. A node is unheard
// until it reports its share to the new leader; Ledger.unknown is withheld for such nodes.

// Bound is the most that a node keeps of a limit without a leader. Tokens need no bound: without a rate
// they expire after quota.Fresh.
type Bound struct {
	// Rate is in nano-tokens per second. With 0 the node keeps nothing.
	Rate int64
	// Usual is the usual cost of a request, which determines the capacity of an ordinary share. With 0
	// the node keeps only Standby.
	Usual int64
	// Hold is the length of the lease, in nanoseconds.
	Hold int64
	// Standby is the capacity of a standby share (see standby.go), in micro-tokens.
	Standby int64
}

// Unbounded is the bound of a node whose share is unknown.
func Unbounded(hold int64) Bound {
	return Bound{Rate: quota.MaxRate, Usual: quota.MaxCapacity / quota.ThinBurst, Hold: hold, Standby: quota.MaxCapacity}
}

func (b Bound) known() bool { return b.Rate < quota.MaxRate }

// holding is the largest share within the bound.
func (b Bound) holding() quota.Holding {
	h := quota.Holding{Rate: b.Rate, Capacity: b.Standby}
	if b.Usual > 0 {
		h.Capacity = max(h.Capacity, quota.Holding{Rate: b.Rate, Capacity: quota.MaxCapacity}.Aged(quota.MaxCapacity, b.Usual).Capacity)
	}
	return h
}

// Inherited is a bound that an earlier leader stored.
type Inherited struct {
	Bound
	// Silent says that the node's tokens had expired, and that no earlier leader can have
	// renewed its lease since.
	Silent bool
}

// End is when the lease ends, counted from the beginning of this leader. Unless Silent, a deposed leader may renew
// it for Lead. By Inherited{}.End(), all tokens that an earlier leader has lent have expired.
func (b Inherited) End() int64 {
	switch {
	case !b.Silent:
		return later(Lead, quota.Stretch(max(b.Hold, quota.Fresh)))
	case b.Rate == 0:
		return 0
	}
	return quota.Stretch(b.Hold)
}

// HoldFor is the inverse of Inherited.End: the Hold to store for a lease with the given time left.
func HoldFor(left int64, silent bool) int64 {
	if !silent {
		left -= Lead
	}
	return max(left-left/(quota.Drift+1), 0)
}

// Allow keeps all further grants and leases of a node within a stored bound.
func (l *Ledger) Allow(id string, b Bound) {
	if m := l.members[id]; m != nil {
		m.allowed = b
	}
}

// BoundOutdated reports whether the node of the last Report needs a higher bound, or no
// longer needs any.
func (l *Ledger) BoundOutdated() bool { return l.outdated }

// allowedRate caps the rate that a node is due at its stored bound, or at the rate that it holds if that is higher.
// The excess stays in the pool until a higher bound is stored. It also notes the wanted rate for Bound, and sets
// BoundOutdated.
func (l *Ledger) allowedRate(m *member, wanted int64) int64 {
	m.wanted = wanted
	if need := max(wanted, m.held.Rate); need == 0 {
		l.outdated = m.allowed.Rate > 0
	} else {
		l.outdated = need > m.allowed.Rate || l.params.Reclaim() > m.allowed.Hold ||
			(l.mayKeepOrdinaryShare(m) && l.params.One() > m.allowed.Usual) || l.standbyFor(wanted, l.capacity) > m.allowed.Standby
	}
	if l.mayKeepOrdinaryShare(m) && m.allowed.Usual == 0 {
		return min(wanted, m.held.Rate)
	}
	return min(wanted, max(m.allowed.Rate, m.held.Rate))
}

// mayKeepOrdinaryShare reports whether the node has or may get an ordinary share. Its bound then needs a Usual.
func (l *Ledger) mayKeepOrdinaryShare(m *member) bool {
	return !l.isPooled() || (!m.pooled && m.held.Rate > 0)
}

// restrict keeps a longer lease or a higher usual cost out of a response until the bound covers it.
func (l *Ledger) restrict(m *member, a *quota.Answer) {
	if m.allowed.Rate == 0 {
		return
	}
	if m.allowed.Hold < l.params.Reclaim() {
		a.Lease = m.allowed.Hold
	}
	if a.Stamp == 0 && m.allowed.Usual > 0 { // an ordinary share
		a.Usual = min(a.Usual, m.allowed.Usual)
	}
}

// Bound returns the bound to store for a node. silent is as in Inherited.
//
// A node that still reports gets a margin, so that steady load causes no writes: the bound is its wanted rate or an
// even share, whichever is higher, plus a quarter unless the limit is small.
func (l *Ledger) Bound(now int64, id string, silent bool) Bound {
	m := l.members[id]
	if m == nil {
		return Bound{}
	}
	b := Bound{Rate: max(m.held.Rate, m.lost.held.Rate), Hold: HoldFor(m.until-now, silent), Standby: m.reclaimable}
	if l.mayKeepOrdinaryShare(m) {
		b.Usual = l.usual
	}
	if m.unheard || m.lost.common {
		b.Rate, b.Usual, b.Standby = m.inherited.Rate, m.inherited.Usual, m.inherited.Standby
	}
	if !silent {
		b.Hold = max(b.Hold, l.params.Reclaim())
		if m.wanted > 0 {
			share := max(m.wanted, l.rate/int64(l.live))
			if !l.isSmall() {
				share += share / 4
			}
			b.Rate = max(b.Rate, min(share, l.rate))
			b.Standby = max(b.Standby, l.standbyFor(b.Rate, l.capacity))
		}
	}
	if b.Rate == 0 {
		return Bound{}
	}
	return b
}

// mayHold is the most that an unheard node can use. That is unbounded while an earlier leader may still be
// lending it tokens.
func (l *Ledger) mayHold(m *member) quota.Holding {
	if !m.inherited.Silent && l.confirmed < later(l.lead, Inherited{}.End()) {
		return Unbounded(0).holding()
	}
	return m.inherited.holding()
}

// narrow frees the withheld part of the limit that exceeds the sum of the unheard nodes' bounds. It frees nothing
// while the member list may be incomplete, because an unlisted node could hold anything.
func (l *Ledger) narrow() {
	if l.unheard == 0 || l.missing != 0 {
		return
	}
	var sum quota.Holding
	for _, m := range l.order {
		if !m.unheard {
			continue
		}
		h := l.mayHold(m)
		sum = quota.Holding{Rate: sum.Rate + h.Rate, Capacity: min(sum.Capacity+h.Capacity, quota.MaxCapacity)}
		if sum.Rate >= quota.MaxRate {
			return
		}
	}
	l.unknown = smaller(l.unknown, sum)
	l.higher = smaller(l.higher, quota.Holding{Rate: sum.Rate - l.unknown.Rate, Capacity: sum.Capacity - l.unknown.Capacity})
}

func smaller(a, b quota.Holding) quota.Holding {
	return quota.Holding{Rate: min(a.Rate, b.Rate), Capacity: min(a.Capacity, b.Capacity)}
}

// Withheld returns the share that other nodes cannot get while a node is unreachable, and when its lease
// ends.
func (l *Ledger) Withheld(id string) (h quota.Holding, until int64) {
	m := l.members[id]
	switch {
	case m == nil:
		return h, 0
	case m.unheard:
		return smaller(l.mayHold(m), l.unknown), m.until
	}
	return quota.Holding{Rate: m.held.Rate, Capacity: max(m.held.Capacity, m.reclaimable)}, m.until
}
