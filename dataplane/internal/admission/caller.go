package admission

import (
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/wire"
)

// Caller is the client program that sends a request, with its priority and its budgets.
type Caller struct {
	lease.Caller
	// Budgets has the windows of the caller's budget at each provider, the longest first.
	Budgets map[string][]*Window
}

// part returns the node's share of a quota, behind the throttle for the request's caller.
func (t *Ticket) part(q *Quota) *lease.Window {
	if t.Caller == nil {
		return q.Part
	}
	return q.Part.For(&t.Caller.Caller)
}

// Yields reports whether the request was refused because its caller is throttled in favour of other
// callers.
func (t *Ticket) Yields() bool {
	q := t.Refusal.Quota
	return q != nil && q.Part != nil && t.part(q).IsPaced()
}

// callerName is empty where the configuration has no callers.
func (t *Ticket) callerName() string {
	if t.IsPoll {
		return wire.ProxyCaller
	}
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
