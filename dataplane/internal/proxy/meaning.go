package proxy

import (
	"bytes"
	"errors"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"
)

// told is what the plan of the account says of an answer.
type told struct {
	means   signal.Meaning
	hint    string
	part    bool          // only some calls of a batch are meant; the others have their answers
	garbled bool          // a JSON-RPC call got no JSON-RPC response: another upstream may have one
	wait    time.Duration // for how long the account is closed at least; 0 = it is not
}

func (x *exchange) signals() *signal.Matcher {
	if x.account != nil {
		return x.account.Signals
	}
	return x.plan.Signals
}

// isOddForCall reports whether the head of a response to a JSON-RPC call leaves open whether the
// provider has failed.
func (x *exchange) isOddForCall() bool {
	if !x.plan.BodyIsQuestion(x.method) {
		return false
	}
	kind, _ := http1.Get(x.response.Fields, "content-type")
	return x.response.Status == 500 || x.response.Status == 200 && bytes.HasPrefix(kind, []byte("text/html"))
}

// judgeCall decides that by the body. An error for the call is no outage, whatever its status.
func (x *exchange) judgeCall(a *signal.Answer) {
	switch proper := signal.IsCallError(a); {
	case proper && a.Status == 500:
		x.told.means = signal.NotInPlan
	case !proper && (a.Status == 500 || signal.IsMarkup(a)):
		x.told.means, x.told.garbled = signal.Failure, true
	}
}

// looksForMeaning reports whether the answer whose head has come is worth holding.
func (x *exchange) looksForMeaning() bool {
	m := x.signals()
	return x.isOddForCall() || m != nil && m.Looks(x.response.Status, x.response.Fields)
}

// understand finds out what the answer to an attempt that began at a time means by the plan,
// and closes what it says is closed.
func (x *exchange) understand(begin, now int64) {
	if !x.answered {
		return
	}
	if x.account != nil {
		x.readCounters(begin, now)
	}
	m, odd := x.signals(), x.isOddForCall()
	if !odd && (m == nil || !m.Concerns(x.response.Status)) {
		return
	}
	a := signal.Answer{Status: x.response.Status, Fields: x.response.Fields, Asked: signal.Asked{
		Path: x.rest, Query: x.query, Fields: x.fields, Body: x.body,
	}}
	if a.Body = x.prefix; x.response.Body != http1.NoBody && !x.mustStream() {
		a.Body = x.ctx.Response.Body()
	}
	if m != nil && (!x.bill.calls.IsBatch() || !x.understandCalls(a, begin, now)) {
		if s := m.Match(&a); s != nil {
			x.hear(s, &a, begin, now)
		}
	}
	if odd && x.told.means == signal.None {
		x.judgeCall(&a)
	}
	switch {
	case x.told.part || x.told.means == signal.None:
	case x.told.means != signal.Failure:
		x.result.Outcome = outcome.AttemptSuccess // the provider works, whatever the status
	case x.result.Outcome == outcome.AttemptSuccess:
		x.result.Outcome, x.result.Status = outcome.AttemptStatus5xx, 503
	}
}

// understandCalls judges the answer to each call of a batch. It reports false if the answer
// has none of them.
func (x *exchange) understandCalls(a signal.Answer, begin, now int64) bool {
	refused := 0
	calls := x.account.Signals.MatchCalls(&a, func(s *signal.Signal, call *signal.Answer) {
		if s.Means.Refused() {
			refused++
		}
		x.hear(s, call, begin, now)
	})
	x.told.part = refused < calls
	return calls > 0
}

// hear draws the conclusions of a signal. Of several the first that refuses counts.
func (x *exchange) hear(s *signal.Signal, a *signal.Answer, begin, now int64) {
	if t := &x.told; t.means == signal.None || !t.means.Refused() && s.Means.Refused() {
		t.hint = s.Hint
		t.means = s.Means
	}
	if !s.Means.Refused() {
		return
	}
	message := signal.Message(a, x.snap.Secrets.Hide)
	if s.Means == signal.BadKey {
		x.key.Rejection().Quote(message)
	}
	date := cache.Date(a.Fields, time.Now())
	wait, stated := s.Wait(a, date), s.Stated(a, date)
	for _, i := range s.Windows {
		x.account.Windows[i].Closure.Quote(message)
		left := x.account.Windows[i].CloseFor(wait, stated, begin, now, s.Means.String())
		x.told.wait = max(x.told.wait, time.Duration(left))
	}
}

// readCounters takes in what the answer tells of the account's windows. Mostly that is only
// looked at for a window of which nothing is left, which is closed at once.
func (x *exchange) readCounters(begin, now int64) {
	for i := range x.account.Counters {
		c := &x.account.Counters[i]
		w := x.account.Windows[c.Window]
		told, spent := c.Tells(x.response.Fields)
		if !told || !spent && !w.Part.Listens(now) {
			continue
		}
		r := c.Read(x.response.Fields, time.Now())
		if r.Unreadable {
			x.account.Units.Ignore()
		}
		if spent {
			w.Closure.Quote("")
			w.CloseFor(r.Reset, x.retryAfter(), begin, now, signal.Spent.String())
		}
		if r.Remaining >= 0 {
			used := max(r.Limit, w.Limit) - r.Remaining // a lower limit than ours counts as used
			w.Part.Tell(now, lease.Told{Begin: begin, Cost: int64(x.bill.price[c.Window]), Used: int64(max(used, 0)), Left: int64(r.Reset)})
		}
	}
}

// passHint tells the caller and the log what the signal says to do.
func (p *Proxy) passHint(x *exchange) {
	if hint := x.told.hint; hint != "" {
		x.ctx.Response.Header.Set("X-Proxy-Hint", hint)
		p.UpstreamFailed(x.plan.Name, x.result.Outcome, errors.New(hint), x.requestID, x.traceID())
	}
}

// forCache is what the answer means for stored responses.
func (t *told) forCache() turn.Verdict {
	switch {
	case t.part, t.means == signal.None:
		return turn.Pass
	case t.means == signal.Failure:
		return turn.Failed
	case t.means == signal.SlowDown, t.means == signal.Spent:
		return turn.Limited
	}
	return turn.Passing
}

// isForQuota reports whether the answer is a refusal for the account's quota, which no caller
// gets: one within a success is passed as it came.
func (x *exchange) isForQuota() bool {
	return x.told.forCache() == turn.Limited && x.response.Status/100 != 2
}

// refuseForAccount answers in the place of a provider that has refused the request for the
// account's quota.
func (p *Proxy) refuseForAccount(x *exchange) {
	now := p.Clock()
	for _, w := range x.account.Windows {
		if left := w.Closure.Left(now); left > 0 {
			x.refuseClosed(w, left)
		}
	}
	if by := &x.bill.refused; by.window == nil || by.tooDear { // it has opened meanwhile
		x.refuseClosed(x.account.Windows[len(x.account.Windows)-1], int64(time.Second))
	}
	p.dropConn(x)
	p.refuseUnpaid(x, false)
}
