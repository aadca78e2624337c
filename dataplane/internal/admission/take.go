package admission

import (
	"cmp"

	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// takeWindows charges all windows of the caller's budget and of the account, or none. Windows that
// need more units from the leader wait for them at the same time.
func (t *Ticket) takeWindows(now int64, r *Reservation) (v Verdict) {
	if t.Budget != nil {
		v = t.takeBudget(now, r)
	}
	for i := 0; i < len(r.accountWindows()) && v != Refused; i++ {
		v = max(v, t.takeWindow(now, r, i))
	}
	// Only Reserve takes trials, which can change the key. Extend must not, because its attempt is being sent.
	if v == Granted && t.search.begun && r.Account != nil {
		v = t.takeTrials(now, r)
	}
	r.paid = v == Granted
	if v == Refused {
		for i := range r.accountWindows() {
			if ask := r.windows[i].ask; ask != nil {
				ask.Withdraw()
			}
		}
		t.settleWindows(now, r, &price.Prices{}, 0)
		t.releaseTrials(r)
		t.dropWindows()
	}
	return v
}

func (r *Reservation) accountWindows() []*Window {
	if r.Account == nil {
		return nil
	}
	return r.Account.Windows
}

func (t *Ticket) takeWindow(now int64, r *Reservation, i int) Verdict {
	w, h := r.Account.Windows[i], &r.windows[i]
	t.price = priceIn(&r.Meter, i)
	cost := w.deposit(now, t.price)
	if *h == (hold{}) {
		switch left := w.Blocks(now, cost); {
		case left > 0 && r.trials[i] == nil && !r.mayIgnoreSpent(i):
			return t.refuseClosed(w, left)
		case r.Meter.Least(i) > w.Most:
			return t.refuse(OverPlan, w, cost)
		case cost == 0:
			return Granted
		}
	}
	return t.take(now, h, &w.Quota, w, cost)
}

func (t *Ticket) takeLimit(now int64, h *hold, l *Limit) Verdict {
	if l == nil {
		return Granted
	}
	return t.take(now, h, &l.Quota, nil, config.Unit)
}

// take is the one place where a quota is charged. w is nil for a request limit. h is empty in the
// first call; after Pending it has the charge or the wait.
func (t *Ticket) take(now int64, h *hold, q *Quota, w *Window, cost config.Units) Verdict {
	var d limit.Decision
	part := t.part(q)
	switch {
	case *h == hold{} && t.queued.quota == q && t.queued.cost >= cost: // Queue has obtained the units.
		*h, d, t.queued = t.queued.hold, t.queued.decision, queueEntry{}
	case *h == hold{} && w.isOversized(cost, t.price):
		d = part.RefuseOversized(now, int64(cost))
		h.ask = t.beginWait(q, cost, d, true)
	case *h == hold{}:
		h.charge, d = part.Take(now, int64(cost))
		if !d.OK {
			h.ask = t.beginWait(q, cost, d, false)
		}
		// This comes after beginWait, which may have waited for a lock while the bucket earned tokens.
		if h.ask == nil && t.isRefusalOutdated(now, d) {
			h.charge, d = part.Take(t.At, int64(cost))
		}
	case h.ask == nil:
		return Granted // This quota was charged before the request waited for another.
	case h.ask == t.awaited: // The wait is over.
		ask := h.ask
		d = t.endAsk(h)
		// The cost may have changed during the wait, because a deposit depends on the period's remainder
		// (estimate.go). Start again if the grant is too small now, or if a higher cost than the present one was
		// refused for long.
		switch {
		case d.OK && ask.Cost() < int64(cost):
			t.settle(now, h, 0)
			return t.take(now, h, q, w, cost)
		case d.OK:
			t.At = max(t.At, ask.At())
		case ask.Cost() > int64(cost) && d.RetryAfter > quota.Second:
			return t.take(now, h, q, w, cost)
		}
	}
	if h.ask != nil {
		t.awaited = cmp.Or(t.awaited, h.ask)
		return Pending
	}
	h.charge.ReduceEstimate(now, int64(cost))
	h.capped = d.OK && w != nil && config.Units(h.charge.Cost()) < t.price.estimate
	return t.conclude(q, w, d, cost)
}

// conclude records a quota's decision. It is separate from take to keep the stack frame of take
// small.
func (t *Ticket) conclude(q *Quota, w *Window, d limit.Decision, cost config.Units) Verdict {
	t.recordDecision(q, d, cost)
	switch {
	case d.OK:
		return Granted
	case q.Unenforced:
		return t.waive(q)
	case t.part(q).Ended(t.Clock(), int64(cost)):
		return t.refuse(NoLease, w, cost)
	}
	return t.refuse(Exhausted, w, cost)
}

// isRefusalOutdated reports whether the wait of a refusal, which was decided for the time then, is over already. If
// so, it moves t.At to the present, and the request tries again. A delayed request can find that later ones have
// taken tokens which the bucket had not earned yet at then.
func (t *Ticket) isRefusalOutdated(then int64, d limit.Decision) bool {
	if d.OK {
		return false
	}
	now := t.Clock()
	if d.RetryAfter > now-then {
		return false
	}
	t.At = now
	return true
}

func (t *Ticket) endAsk(h *hold) limit.Decision {
	d := h.ask.End()
	if t.awaited == h.ask {
		t.awaited = nil
	}
	*h = hold{charge: h.ask.Charge()}
	return d
}
