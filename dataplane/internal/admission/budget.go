package admission

import (
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/shared/config"
)

// budgetCost returns the least that an attempt can cost its caller, and what a window of the budget
// takes in advance. Both follow the price in the account's longest window. If m is nil, an attempt
// costs one unit.
func budgetCost(now int64, w *Window, m *protocol.Meter) (least, deposit config.Units) {
	if m == nil {
		return config.Unit, config.Unit
	}
	return m.Least(0), w.deposit(now, m, 0)
}

// takeBudget charges the windows of the caller's budget, as a part of takeWindows.
func (t *Ticket) takeBudget(now int64, r *Reservation) (v Verdict) {
	m := &r.Meter
	if r.Account == nil {
		m = nil
	}
	for i := 0; i < len(t.Budget) && v != Refused; i++ {
		w := t.Budget[i]
		if least, cost := budgetCost(now, w, m); least > w.Most && !w.Quota.Unenforced {
			v = t.refuse(OverPlan, w, cost)
		} else if cost > 0 {
			v = max(v, t.take(now, &r.budgetWindows[i], &w.Quota, w, cost))
		}
	}
	return v
}

// slowestOfBudget returns the obstacle with the longest wait among o and the budget's windows. It
// reports false if the budget can never pay.
func (t *Ticket) slowestOfBudget(now, maxWait int64, o Obstacle, m *protocol.Meter) (Obstacle, bool) {
	for _, w := range t.Budget {
		least, cost := budgetCost(now, w, m)
		if w.Quota.Unenforced || cost == 0 {
			continue
		}
		if least > w.Most {
			return o, false
		}
		if next := t.obstacle(now, maxWait, &w.Quota, w, cost); next.Wait > o.Wait {
			o = next
		}
	}
	return o, true
}

// IsPersonal reports whether requests of other callers might pass the obstacle.
func (t *Ticket) IsPersonal(o *Obstacle) bool {
	return o.quota.Scope == outcome.Caller || t.part(o.quota).IsPaced()
}

// waive lets a request pass an unenforced quota that has refused it.
func (t *Ticket) waive(q *Quota) Verdict {
	t.Waived = max(t.Waived, q.Scope)
	return Granted
}
