package admission

import (
	"slices"

	"apiproxy.internal/dataplane/internal/admission/closure"
)

// Providers that bill by measured quantities keep serving their free routes when an account's money
// is spent, so that a caller can fetch results and cancel jobs. Providers that bill by the request
// refuse everything then.

// isFree reports whether the attempt costs nothing in a window of a plan that measures quantities.
func (r *Reservation) isFree(window int) bool {
	return r.Account.Prices.ReadsBodies() && r.Meter.Deposit(window) == 0
}

// passesSpent reports whether the attempt may ignore that the provider has closed a window as
// spent. Such an attempt is not the window's trial, and its success does not reopen the window.
func (r *Reservation) passesSpent(window int) bool {
	w := r.Account.Windows[window]
	return !w.Closure.IsOpen() && r.isFree(window) && w.Closure.SpentAt() != closure.Forever && !w.Reassigned.Load()
}

// leavesSpent reports whether a free attempt should go on to another account because this one is
// spent. It then follows the paid requests, whose results it is likely to ask for.
func (r *Reservation) leavesSpent(now int64, p *Provider, tried *Tried) bool {
	if len(p.Accounts) == 1 || !r.isFree(0) || !r.Account.isSpent(now) {
		return false
	}
	for others := *tried; ; {
		a, _ := p.Pick(now, &others, false)
		if a == nil || !a.isSpent(now) {
			return a != nil
		}
	}
}

// isSpent reports whether the provider has closed a window of the account, or a period has no units left.
func (a *Account) isSpent(now int64) bool {
	return slices.ContainsFunc(a.Windows, func(w *Window) bool { return w.Closure.Left(now) > 0 }) || a.leastLeft(now, true) == 0
}
