package admission

import (
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/shared/config"
)

// Caller is who sends a request, as far as quotas need to know.
type Caller struct {
	lease.Caller
	// Budgets has the windows of the caller's budget at each provider, the longest first.
	Budgets map[string][]*Window
}

// part is a quota as the request's caller uses it.
func (t *Ticket) part(q *Quota) *lease.Window {
	if t.Caller == nil {
		return q.Part
	}
	return q.Part.For(&t.Caller.Caller)
}

// Yields reports whether the request was refused because its caller is paced, so that other callers
// get the quota.
func (t *Ticket) Yields() bool {
	q := t.Refusal.Quota
	return q != nil && q.Part != nil && t.part(q).IsPaced()
}

// callerName is empty where the configuration has no callers.
func (t *Ticket) callerName() string {
	if t.Caller == nil {
		return ""
	}
	return t.Caller.Name
}

// chargeMethods adds an attempt's cost to the usage of its methods.
func (t *Ticket) chargeMethods(r *Reservation, cost config.Units) {
	r.Meter.Methods(cost, func(name []byte, rule int, part config.Units) {
		if !t.Secrets.Leaks(name) {
			r.Account.Tally.ChargeMethod(name, rule, part)
		}
	})
}
