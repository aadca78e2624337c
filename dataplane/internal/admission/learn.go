package admission

import (
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/protocol/signal"
)

// learn applies what a response says about the account and its key, and reports whether the
// provider has served the request.
func (t *Ticket) learn(begin, now int64, r *Reservation) (served bool) {
	m := &r.Meter
	status, fields := m.Response()
	if status == 0 {
		return false
	}
	if r.Account == nil {
		m.Interpret(func(*signal.Signal, *signal.Answer) {}) // there is nothing to close
		return false
	}
	t.readCounters(begin, now, r, fields)
	m.Interpret(func(s *signal.Signal, a *signal.Answer) { t.obey(begin, now, r, s, a) })
	t.judgeKey(now, r, status)
	return status < 400 && !m.Failed() && !m.Means.Refused()
}

// obey closes what a refusing signal says is closed.
func (t *Ticket) obey(begin, now int64, r *Reservation, s *signal.Signal, a *signal.Answer) {
	message := signal.Message(a, t.Secrets.Hide)
	if s.Means == signal.BadKey {
		r.Key.rejected.Quote(message)
	}
	date := http1.Date(a.Fields, t.Time())
	wait, stated := s.Wait(a, date), s.Stated(a, date)
	for _, i := range s.Windows {
		r.Account.Windows[i].Closure.Quote(message)
		r.Account.Windows[i].CloseFor(wait, stated, begin, now, s.Means.String())
	}
}

// readCounters takes in what the answer tells of the account's windows. Mostly that is only
// looked at for a window of which nothing is left, which is closed at once.
func (t *Ticket) readCounters(begin, now int64, r *Reservation, fields []http1.Field) {
	for i := range r.Account.Counters {
		c := &r.Account.Counters[i]
		w := r.Account.Windows[c.Window]
		told, spent := c.Tells(fields)
		if !told || !spent && !w.Part.Listens(now) {
			continue
		}
		said := c.Read(fields, t.Time())
		if said.Unreadable {
			r.Account.Units.Ignore()
		}
		if spent {
			w.Closure.Quote("")
			w.CloseFor(said.Reset, r.Meter.RetryAfter(t.Time()), begin, now, signal.Spent.String())
		}
		if said.Remaining >= 0 {
			used := max(said.Limit, w.Limit) - said.Remaining // a lower limit than ours counts as used
			w.Part.Tell(now, lease.Told{Begin: begin, Cost: int64(r.Meter.Price[c.Window]), Used: int64(max(used, 0)), Left: int64(said.Reset)})
		}
	}
}

// judgeKey draws conclusions on the account's key from the answer. A refusal is believed when
// another key is taken for the same request, or when another request is refused, too.
func (t *Ticket) judgeKey(now int64, r *Reservation, status int) {
	switch {
	case r.Meter.Part:
	case r.Meter.Means == signal.BadKey:
		r.Key.Refused(now, r.Meter.Request().Hash())
	case !r.Meter.Failed():
		r.Key.Accepted()
		for _, refused := range t.Left.Keys {
			if refused != nil && status < 400 {
				refused.Reject(now)
			}
		}
	}
}
