package admission

import (
	"time"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/shared/config"
)

// A node holds no more than nodeCapacity of a window, and loses grants and refunds beyond it. So
// in a larger window an estimate reserves only a small part of that.
const (
	nodeCapacity = limit.MaxBurst * config.Unit
	maxDeposit   = nodeCapacity / 100
)

// attemptPrice is the price of an attempt in one window, before the response.
type attemptPrice struct {
	// least is the part that is no estimate, and estimate the whole expected price.
	least, estimate config.Units
}

func priceIn(m *protocol.Meter, window int) attemptPrice {
	return attemptPrice{least: m.Least(window), estimate: m.Deposit(window)}
}

// deposit is what an attempt takes from the window in advance. That is its estimate, if the window
// can pay that much.
//
// Otherwise it is just over half of what the window has, so that an estimate alone never makes a
// request impossible. Such requests run one at a time over all nodes, while smaller ones pass: two
// of these deposits do not fit into a short window, and a long period has a permit for them.
func (w *Window) deposit(now int64, p attemptPrice) config.Units {
	if !w.Estimated || p.estimate <= p.least {
		return p.estimate
	}
	cost := w.fullDeposit(p)
	left, led := w.obtainable(now)
	switch {
	case cost <= left, left < max(p.least, 1):
		return cost
	case !led:
		return left // No standby share is that large, so the request waits for a leader.
	}
	return max(left/2+1, p.least)
}

// fullDeposit is the deposit of an estimate that fits.
func (w *Window) fullDeposit(p attemptPrice) config.Units {
	if w.Most > nodeCapacity {
		return min(p.estimate, max(maxDeposit, p.least))
	}
	return p.estimate
}

// isOversized reports whether a deposit needs the permit of a long period. w may be nil.
func (w *Window) isOversized(deposit config.Units, p attemptPrice) bool {
	return w != nil && w.Estimated && !w.IsShort() && deposit < w.fullDeposit(p)
}

// obtainable is the most that a request can get from the window without waiting for a long period to end.
// led is false if that is a period's rest and no leader responds.
func (w *Window) obtainable(now int64) (left config.Units, led bool) {
	if w.IsShort() {
		return w.Most, true
	}
	unused, known, led := w.Part.Unused(now)
	if !known {
		return w.Most, led
	}
	return config.Units(unused), led
}

// onlyEstimateIsRefused reports whether a long period that has refused a request could pay the part
// of its price that is certain.
func (w *Window) onlyEstimateIsRefused(now int64, p attemptPrice) bool {
	if !w.Estimated || w.IsShort() || p.estimate <= p.least {
		return false
	}
	left, _ := w.obtainable(now)
	return left >= max(p.least, 1)
}

// softenRefusal lets a caller try again soon if only estimates are in its way: its own in a long
// period, or those of requests in flight in a window that refills.
func (t *Ticket) softenRefusal(r *Refusal) {
	w := r.Window
	if r.Cause != Exhausted || w == nil || !w.Estimated {
		return
	}
	now := t.Clock()
	if w.onlyEstimateIsRefused(now, t.price) {
		r.RetryAfter = min(r.RetryAfter, int64(time.Second))
		r.Estimate = t.price.estimate
	} else if w.Kind == config.Bucket {
		afterRefunds := w.Part.EstimateTurn(now, int64(r.Cost), t.turn())
		r.RetryAfter = min(r.RetryAfter, max(afterRefunds, int64(time.Second)))
	}
}

// releaseOutgrown gives back the deposits that no longer do for an estimate that grows with the
// request body. The others stay, because a waiting request would take them before they are renewed.
func (t *Ticket) releaseOutgrown(now int64, r *Reservation) {
	for i, w := range t.Budget {
		if !w.covers(now, &r.budgetWindows[i], budgetPrice(&r.Meter)) {
			t.settle(now, &r.budgetWindows[i], 0)
		}
	}
	for i, w := range r.accountWindows() {
		if !w.covers(now, &r.windows[i], priceIn(&r.Meter, i)) {
			t.settle(now, &r.windows[i], 0)
		}
	}
	r.paid = false
}

// covers reports whether a hold has all of the certain price, and four fifths of the deposit. A
// capped deposit does not depend on the estimate. It is not computed again, because what the node
// knows of the rest can be wrong for a moment, and the upload would then lose its reservation.
func (w *Window) covers(now int64, h *hold, p attemptPrice) bool {
	held := config.Units(h.charge.Cost())
	needed := w.deposit(now, p)
	if w.isOversized(needed, p) { // Without the permit, only the estimate itself is enough.
		needed = w.fullDeposit(p)
	}
	return held >= p.least && (h.capped || held+held/4 >= needed)
}

// LearnEarly applies what the head of a response says about the account. It is the first half of
// Settle, for an attempt whose cost is known only when the response body ends.
func (t *Ticket) LearnEarly(begin, now int64, r *Reservation) {
	r.trials.end(begin, t.learn(begin, now, r), &r.Meter.Price)
	t.unclaim(r)
	r.learned = true
}
