package leader

import (
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Idle budgets must not slow down every report. Nodes omit them, and the leader visits their ledgers only
// once a second. The other periods are called active.

// activate marks the budgets in a report as active.
func (p *periods) activate(r *wire.Report) {
	changed := false
	for name := range r.Periods {
		if !p.reported[name] && config.IsBudget(name) && p.book.Ledger(name) != nil {
			p.reported[name], changed = true, true
		}
	}
	if changed {
		p.listActive()
	}
}

func (p *periods) listActive() {
	p.active = slices.DeleteFunc(slices.Clone(p.book.Names()), func(name string) bool { return config.IsBudget(name) && !p.reported[name] })
	p.unomitted = nil
	clear(p.places)
	for i, name := range p.active {
		p.places[name] = i
	}
}

// namedBy lists the active windows in a report, in the order of periods.active.
func (p *periods) namedBy(r *wire.Report) []string {
	places := make([]int, 0, len(r.Periods))
	for name := range r.Periods {
		if i, active := p.places[name]; active {
			places = append(places, i)
		}
	}
	slices.Sort(places)
	names := make([]string, len(places))
	for i, index := range places {
		names[i] = p.active[index]
	}
	return names
}

// sweepPeriods deactivates idle budgets, and then reserves and grants units for all periods.
func (l *Leader) sweepPeriods(now time.Time) {
	p := &l.periods
	for name := range p.reported {
		if p.book.Ledger(name).IsIdle() {
			delete(p.reported, name)
		}
	}
	p.listActive()
	l.provideFor(now, p.book.Names()...)
}

// requestReports asks restarted nodes to report the windows of which they had standby shares. Nodes omit
// idle budgets and former names, so those shares would otherwise stay withheld.
func (l *Leader) requestReports() {
	for _, n := range l.nodes {
		n.wanted = nil
	}
	incarnation := func(id string) uint64 {
		if n := l.nodes[id]; n != nil {
			return n.ordinal
		}
		return 0
	}
	for _, name := range l.periods.book.Names() {
		for _, id := range l.periods.book.Ledger(name).UnreportedNodes(incarnation) {
			if n := l.nodes[id]; n != nil && n.heard {
				n.wanted = append(n.wanted, name)
			}
		}
	}
}

// dismiss lists the idle budgets that a node may omit from now on. Call it after applying the node's
// report.
func (l *Leader) dismiss(now time.Time, n *node, r *wire.Report) []string {
	names := l.periods.dismissed
	l.periods.dismissed = nil
	if l.doc == nil || !n.heard || !l.Leads(now) || l.Diverged(r.Node) {
		return nil
	}
	for name, reported := range r.Limits {
		if b := l.limits[name]; reported.Last && (b == nil || b.Free(r.Node)) {
			names = append(names, name)
		}
	}
	for name, reported := range r.Periods {
		if reported.Idle && l.periods.open && l.periods.book.Ledger(name) == nil { // the budget was removed
			names = append(names, name)
		}
	}
	slices.Sort(names) // for deterministic simulations
	return names
}
