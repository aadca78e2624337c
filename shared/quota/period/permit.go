package period

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// A request is oversized if its estimate exceeds the rest of the period. It reserves less than it may
// cost, so such requests must run one at a time, or several could exceed the limit. A node cannot ensure
// that, because its view of the rest may be outdated. The ledger therefore has one permit, which a node
// returns in the report that states the request's cost.

// application is a node's request for the permit.
type application struct {
	account *account
	number  uint64
	granted bool
}

// applyPermitReport adds, renews or withdraws a node's application.
func (l *Ledger) applyPermitReport(a *account, r quota.PeriodReport) {
	l.applications = slices.DeleteFunc(l.applications, func(p application) bool { return p.account == a && p.number != r.Permit })
	if r.Permit == 0 {
		return
	}
	i := slices.IndexFunc(l.applications, func(p application) bool { return p.account == a })
	if i < 0 {
		i = len(l.applications)
		l.applications = append(l.applications, application{account: a, number: r.Permit})
	}
	l.applications[i].granted = l.applications[i].granted || r.HasPermit // An earlier leader may have granted it.
}

// grantPermit gives a free permit to the node that has waited longest. It waits for the reports of an
// earlier leader's nodes, because one of them may hold the permit.
func (l *Ledger) grantPermit() {
	taken := slices.ContainsFunc(l.applications, func(p application) bool { return p.granted })
	if taken || !l.open || l.closed || l.recovery.IsWaiting() {
		return
	}
	for i, p := range l.applications {
		// The node must be reporting and be listed in the stored balances. No permit is given while the nodes'
		// debts exceed the rest of the period.
		if !p.account.heard.IsZero() && p.account.isListed() && l.overdrawn == 0 {
			l.applications[i].granted = true
			l.news = append(l.news, p.account.node)
			return
		}
	}
}

// permitOf is the number of the node's granted application, or 0.
func (l *Ledger) permitOf(a *account) uint64 {
	for _, p := range l.applications {
		if p.account == a && p.granted {
			return p.number
		}
	}
	return 0
}
