package leader

import (
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// recoverFormerNames keeps usage from being forgotten when a lost or restored store lacks the former name of a
// renamed window. If a node reports uncounted use under that name, it recreates the name's ledger, whose total then
// counts for the present name (the report's Successor).
func (l *Leader) recoverFormerNames(now time.Time, r *wire.Report) {
	book := l.periods.book
	// Read the clock once. If the period ended between two readings, Configure would leave out the new record.
	wall := l.wall(now)
	var owners []quota.Owner
	var recovered []string
	for name, report := range r.Periods {
		successor := book.Ledger(report.Successor)
		if successor == nil || book.Ledger(name) != nil || !hasUncountedUse(r, name) {
			continue
		}
		current := successor.Status(wall)
		if report.Number != current.Number { // another period
			continue
		}
		if owners == nil {
			owners = period.Owners(l.doc)
		}
		i := slices.IndexFunc(owners, func(o quota.Owner) bool { return o.Window == report.Successor })
		if i < 0 {
			continue
		}
		book.Restore(name, quota.PeriodRecord{End: current.End, Ownership: &quota.Ownership{Owner: owners[i]}}, 0)
		recovered = append(recovered, name)
	}
	if len(recovered) == 0 {
		return
	}
	book.Configure(wall, l.doc)
	for _, name := range recovered {
		book.Ledger(name).Repair(wall, r.Periods[name])
		book.Ledger(name).Tick(wall) // Other names count its total only once it knows the period's end.
	}
	l.repairFromLastReports(now, recovered)
	l.periods.listActive()
}

// hasUncountedUse reports whether a node may know of use under a former name that its total under the present name
// lacks: a debt, units spent without a leader (Drawn), or any use if it has no such total. For a budget it is
// always true.
func hasUncountedUse(r *wire.Report, former string) bool {
	report := r.Periods[former]
	if report.Owed > 0 || (report.Standby != nil && report.Standby.Drawn > report.Standby.Counted) {
		return true
	}
	// The total that nodes receive covers all of an account's names, but that of an idle budget may be outdated. A
	// report with a Stamp may omit the present name although the node has its total.
	present, named := r.Periods[report.Successor]
	mayBeOmitted := !named && r.Stamp != 0
	return config.IsBudget(former) || (!mayBeOmitted && present.Total == 0 && present.Foreign == 0)
}

// repairFromLastReports gives new ledgers the totals that live nodes know from before the store was lost.
func (l *Leader) repairFromLastReports(now time.Time, names []string) {
	for _, name := range names {
		for _, id := range l.live() {
			if n := l.nodes[id]; n != nil {
				l.periods.book.Ledger(name).Repair(l.wall(now), n.last.Periods[name])
			}
		}
	}
}
