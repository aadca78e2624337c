package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// rest is what nobody has reserved or drawn yet; below 0 if the limit was lowered.
func (l *Ledger) rest() int64 {
	released := l.unsettled() - l.withheldUnsettled()
	return l.params.Limit + l.trial.allowance + released - l.period.Foreign - l.Reserved() - l.standby.Uncounted()
}

// reachable is the rest without the promises that cannot be recalled.
func (l *Ledger) reachable() int64 {
	return l.rest() - l.standby.Totals().Silent - l.carried.standby.Silent
}

// spendable is what may be handed out of what is free: all of it, unless the limit was
// lowered.
func (l *Ledger) spendable() int64 {
	if !l.open || l.closed {
		return 0
	}
	return max(l.units.Free()-l.excess()+l.incrementsInExcess(), 0)
}

// excess is by how much the reserved and promised units exceed the limit.
func (l *Ledger) excess() int64 {
	return max(l.standby.Totals().Withheld+l.carried.standby.Withheld-l.rest(), 0)
}

// request is one that waits at a node for what it costs.
type request struct {
	account *account
	caller  *competitor // nil = callers do not compete
	cost    int64
	debt    bool // It stands for what the node owes, and has no cost of its own.
	served  bool // the node has what it costs, or will have it soon
	gone    bool // it does not wait any more
}

// wait notes which requests wait at a node, by a report. Those that waited before keep
// their places.
func (l *Ledger) wait(a *account, costs []int64, callers []string, owed int64) {
	before := a.waits
	a.waits = nil
	has := a.has
	if owed > 0 {
		has = 0
		l.enter(&request{account: a, debt: true, served: a.has >= 0})
	}
	for n, cost := range costs {
		i := slices.IndexFunc(before, func(r *request) bool { return r.cost == cost && !r.debt })
		if i < 0 {
			l.enter(&request{account: a, cost: cost})
		} else {
			leave(before[:i])
			a.waits, before = append(a.waits, before[i]), before[i+1:]
		}
		r := a.waits[len(a.waits)-1]
		if r.caller = nil; n < len(callers) {
			r.caller = l.callers.byName[callers[n]]
		}
		if r.served = cost <= has; r.served {
			has -= cost
		}
	}
	leave(before)
}

func (l *Ledger) enter(r *request) {
	r.account.waits = append(r.account.waits, r)
	l.waiting = append(l.waiting, r)
}

func leave(all []*request) {
	for _, r := range all {
		r.gone = true
	}
}

// serve hands out what the waiting requests cost, first come, first served. Each gets all
// of its cost or nothing. Who can have it only after a write has the first claim on what is
// free. It returns how much has to be reserved for them.
func (l *Ledger) serve() (missing int64) {
	l.waiting = slices.DeleteFunc(l.waiting, func(r *request) bool { return r.gone })
	l.callers.recount(l.waiting)
	owed := l.payDebts()
	missing = max(owed-l.units.Free(), 0)
	free, rest := max(l.spendable()-owed, 0), max(l.reachable(), 0)+l.units.Spare()
	l.overdrawn = max(missing-rest, 0)
	rest = max(rest-missing, 0)
	needsStock := false
	for _, r := range l.waiting {
		switch {
		case r.served, r.debt:
		case !l.hasRoomBesideStock(r.caller, r.cost):
			needsStock = needsStock || l.hasRoom(r.caller, r.cost)
		case r.cost <= free && !r.account.isListed():
			free -= r.cost
		case r.cost <= free:
			free -= r.cost
			r.served = true
			l.callers.serve(r)
			l.lastCost = r.cost
			if !l.params.Estimated {
				l.burst = min(l.burst+r.cost, l.params.Limit)
			}
			l.grant(r.account, r.cost)
		case r.cost-free <= rest:
			missing += r.cost - free
			rest -= r.cost - free
			free = 0
		case r.cost-free <= rest+l.held:
			needsStock = true
		}
	}
	l.recallStock(needsStock)
	l.shortfall = missing
	l.grantPermit()
	return missing
}

// payDebts pays what nodes have spent beyond their units, and returns the sum that is still owed.
// Debts come before requests, and are reserved even beyond the limit, so that a restart keeps them.
func (l *Ledger) payDebts() (owed int64) {
	if !l.open || l.closed {
		return 0
	}
	for _, r := range l.waiting {
		if r.served || !r.debt {
			continue
		}
		debt := max(-r.account.has, 0) // A part of it may have been paid since the report.
		if debt > l.units.Free() || !r.account.isListed() {
			owed += debt
			continue
		}
		r.served = true
		l.grant(r.account, debt)
	}
	return owed
}

func (l *Ledger) grant(a *account, sum int64) {
	if sum <= 0 {
		return
	}
	l.news = append(l.news, a.node)
	l.units.Take(sum)
	a.granted += sum
	l.hold(a, a.has+sum)
}

func (l *Ledger) usual() int64 { return l.params.usual() }

func (p Params) usual() int64 {
	if p.Usual <= 0 {
		return unit
	}
	return p.Usual
}

const (
	// answerEvery is how often a node hears of a window where nothing happens.
	answerEvery = 500 * time.Millisecond
	// renewEvery is the same for a node with a promise, which begins standby after four of them.
	renewEvery = quota.RenewStandby
	// lost is when an answer that handed something over was lost.
	lost = 4 * quota.Delay
)

// answer is what a node has to know now; false if it knows it.
func (l *Ledger) answer(now time.Time, a *account) (quota.PeriodAnswer, bool) {
	if !l.open || a.heard.IsZero() {
		return quota.PeriodAnswer{}, false
	}
	_, keep := l.holding(a)
	elsewhere := l.held - l.owed - a.has // Other nodes hold this, less what they owe.
	rest := l.reachable() + a.share.Unrecallable() + l.units.Free() + l.units.Spare() + l.carried.held + elsewhere
	x := quota.PeriodAnswer{
		Number: l.period.Number, Granted: a.granted, Left: int64(l.period.End.Sub(a.heard)), Keep: keep,
		Rest: max(rest, 0), Deficit: max(-rest, 0),
		Total: l.Reserved(), Usual: l.params.Usual, Foreign: l.period.Foreign,
		Carried: l.period.Carried, Corrected: l.period.Corrected,
		Estimates: l.outstanding() + l.carried.estimates - a.estimates, Spare: l.units.Spare(),
		Unsettled: l.withheldUnsettled(), Permit: l.permitOf(a),
		Pressure: l.pressure, Competition: l.competition(a),
	}
	t := &a.told
	// A restored backup may know only a former name, so its total goes with each response to a report.
	tellsForeign := !l.retired || now.Equal(a.heard)
	news := x.Granted != t.Granted || x.Permit != t.Permit || x.Number != t.Number || tellsForeign && x.Foreign != t.Foreign || x.Keep < t.Keep/2 || x.Keep > 2*t.Keep ||
		x.Rest > t.Rest && t.Rest < l.params.Limit/10 || // what it refuses by itself it may have now
		slices.ContainsFunc(a.waits, func(r *request) bool { return r.cost > x.Rest+max(a.has, 0) }) || // and may refuse
		l.units.PredatesOtherWriter(t.Total) || x.Competition.ListsCallers() || t.Competition.ListsCallers() ||
		a.received != a.granted && now.Sub(a.answered) > lost
	every := answerEvery
	var draft standby.Draft
	if a.share != nil {
		draft = l.standby.Draft(now, new(l.standbyWindow()), a.share, now.Sub(a.answered) > lost)
		if a.share.IsPromised() {
			every = renewEvery
		}
	}
	if !news && !draft.Urgent && now.Sub(a.answered).Abs() < every {
		return x, false
	}
	if a.share != nil {
		x.Standby = l.standby.Send(now, a.share, draft)
		if x.Standby.Terms != nil {
			x.Standby.Terms = l.terms(x.Standby.Terms.Promise)
		}
	}
	a.told, a.answered = x, now
	return x, true
}

// News are the nodes that were given something since the last call: tell them by Answer.
func (l *Ledger) News() (nodes []string) {
	nodes, l.news = l.news, nil
	return nodes
}

// Answer is what a node in its newest incarnation has to be told; false if it knows it, or
// has not reported yet: what the process before was given is nothing to it.
func (l *Ledger) Answer(now time.Time, node string, incarnation uint64) (quota.PeriodAnswer, bool) {
	a := l.accounts[node]
	if a == nil || a.incarnation != incarnation {
		return quota.PeriodAnswer{}, false
	}
	return l.answer(now, a)
}
