package admission

import (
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

// deposit is what an attempt takes from the window in advance, at the meter's price for window i.
// If an estimate is more than the window could ever pay, the attempt takes half of what the window
// has instead, so that a high estimate alone does not make the request impossible.
func (w *Window) deposit(now int64, m *protocol.Meter, i int) config.Units {
	cost := m.Deposit(i)
	if m.Measures() && cost > m.Least(i) {
		w.Part.ExpectRefunds()
	}
	if w.Most > nodeCapacity {
		cost = min(cost, max(maxDeposit, m.Least(i)))
	}
	if cost <= w.Most || m.Least(i) > w.Most {
		return cost
	}
	return max(w.half(now), m.Least(i), 1)
}

func (w *Window) half(now int64) config.Units {
	if w.Kind != config.Period {
		return w.Most / 2
	}
	_, d := w.Part.Take(now, 0)
	return config.Units(d.Remaining) * config.Unit / 2
}

// LearnEarly applies what the head of a response says about the account. It is the first half of
// Settle, for an attempt whose cost is known only when the response body ends.
func (t *Ticket) LearnEarly(begin, now int64, r *Reservation) {
	r.trials.end(begin, t.learn(begin, now, r), &r.Meter.Price)
	t.unclaim(r)
	r.learned = true
}
