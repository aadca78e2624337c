package leader

import (
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// A node that is gone may have spent units of a period that it never reported. This file tells the ledgers of
// periods about such nodes, and lets a stopping node wait until its last usage is stored.

// markAbsent tells a period's ledger which nodes are gone, once they have had time to report to this
// leader.
func (l *Leader) markAbsent(now time.Time, b *period.Ledger) {
	if !l.periods.open || !l.Leads(now) {
		return
	}
	b.MarkAbsent(func(id string) (gone, dead bool) {
		m, listed := l.members.Get(id)
		if !listed {
			return true, true
		}
		return m.State == status.Gone, l.nodes[id] != nil && l.nodes[id].deathStored
	})
}

// ForgetRestored applies an operator's confirmation that the store is from a backup: every listed node is
// dead, and the stored totals are complete. It returns the ids of those nodes.
func (l *Leader) ForgetRestored(now time.Time) ([]string, error) {
	nodes := l.members.List()
	if slices.ContainsFunc(nodes, func(m membership.Node) bool { return m.State == status.Live || m.State == status.Draining }) {
		return nil, ErrAlive
	}
	ids := make([]string, len(nodes))
	for i, m := range nodes {
		ids[i] = m.ID
		out, _ := l.members.Confirm(m.ID, l.clock(now))
		l.membership(now, out)
	}
	for _, name := range l.periods.book.Names() {
		b := l.periods.book.Ledger(name)
		b.MarkAbsent(func(string) (gone, dead bool) { return true, true })
		b.ClearUnaccounted()
	}
	l.sweepPeriods(now)
	return ids, nil
}

// confirmGoodbye lets a stopping node exit, once its departure and its last usage are stored.
func (l *Leader) confirmGoodbye(now time.Time, r *wire.Report) {
	if n := l.nodes[r.Node]; n != nil && (n.incarnation != r.Incarnation || !n.deathStored) {
		return
	}
	for name := range r.Periods {
		if b := l.periods.book.Ledger(name); b != nil && b.Awaits(r.Node) {
			l.provideFor(now, name)
			return
		}
	}
	l.tell(now, r, wire.Answer{GoodbyeStored: true})
}
