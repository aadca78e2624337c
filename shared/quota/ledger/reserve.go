package ledger

import "apiproxy.internal/shared/quota"

// What earlier leaders may have promised is reserved: Ledger.unknown is the part of it
// that nobody has claimed yet.

// inherit counts on it that m holds what an earlier leader promised.
func (l *Ledger) inherit(m *member, bounds map[string]Inherited) {
	b, stored := bounds[m.id]
	if !stored {
		b.Bound = Unbounded(l.longest)
	}
	if !b.known() && !b.Silent {
		b.Hold = max(b.Hold, l.params.Reclaim())
	}
	m.inherited = b
	m.unheard, m.endless = true, b.Rate > 0 && l.params.OnDisconnect == quota.Open
	m.answered = later(l.lead, Lead) // by that leader, at the latest
	m.until = later(l.lead, b.End())
	l.unheard++
}

// reserve sets aside what an earlier leader may have promised of a limit that is raised.
func reserve(limit int64, top, higher, unknown *int64) {
	more := min(max(limit-*top, 0), *higher)
	*top, *higher, *unknown = max(*top, limit), *higher-more, *unknown+more
}

// found takes what somebody was found to hold out of the reserve.
func found(held int64, unknown, higher *int64) {
	more := min(max(held-*unknown, 0), *higher)
	*unknown, *higher = max(*unknown-held, 0), *higher-more
}

func (l *Ledger) heard(m *member) {
	m.unheard = false
	l.unheard--
	l.release()
}

// release ends the reserve when all that it was for are known.
func (l *Ledger) release() {
	if l.unheard > 0 || l.missing != 0 {
		return
	}
	l.lost = lostShare{since: l.at, held: l.unknown}
	l.unknown, l.higher = quota.Holding{}, quota.Holding{}
	if l.initial > 0 {
		l.initial, l.level = 0, min(l.initial, max(l.free().Capacity, 0))
	}
}

// Nothing says that a node's incarnation, which obeys this leader, has never been given
// anything of this limit: it reports on others only.
func (l *Ledger) Nothing(x Member) {
	if m := l.members[x.ID]; m != nil && m.incarnation == x.Incarnation && m.unheard {
		l.heard(m)
	}
}
