package proxy

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
)

// Explain returns what this node remembers of the requests with that id, the newest first.
func (p *Proxy) Explain(id string) []explain.Request { return p.recent.Find(id) }

// explain is what a finished request has met: its line in the log, and the state of whatever
// decides on such requests.
func (p *Proxy) explain(x *exchange, e *record.Entry) *explain.Request {
	r := &explain.Request{
		Node: e.Node, Time: e.Time.UTC(), RequestID: string(e.RequestID),
		Method: string(e.Method), Path: brief(e.Path), Client: lease.Mask(e.Client), Provider: e.Provider,
		Status: e.Status, ErrorType: e.Error.String(), Detail: x.detail, Limit: e.Limit.String(),
		Latency: float64(e.Latency.Microseconds()) / 1e3, Attempts: e.Attempts,
		Account: e.Account, Key: e.Key, Units: float64(e.Units) / float64(config.Unit),
		Cache: explain.Cache{
			Answer: x.turn.Status.Word(), Why: x.turn.Status.Why.String(), Degraded: e.Degraded,
			Age: x.turn.Stored.Evaluation.Kept / int64(time.Second),
		},
	}
	for _, a := range x.tried[max(0, len(x.tried)-maxExplained):] {
		r.Tries = append(r.Tries, explain.Try{Account: a.Account, Key: a.Key, Status: a.Status, Outcome: a.Outcome.String(), Latency: float64(a.End-a.Begin) / 1e6})
	}
	if x.plan != nil {
		p.describeState(x, r, p.Clock())
	}
	return r
}

// brief is enough of a path to recognize it.
func brief(path []byte) string { return string(path[:min(len(path), 256)]) }

// describeState adds what the limits, accounts and the breaker hold at now.
func (p *Proxy) describeState(x *exchange, r *explain.Request, now int64) {
	add := func(scope outcome.LimitScope, name string, d limit.Decision) {
		r.Limits = append(r.Limits, explain.Limit{Name: name, Verdict: x.verdict(scope), Left: d.Remaining, Wait: seconds(d.RetryAfter)})
	}
	if t := x.snap.PerIP; t != nil {
		add(outcome.PerIP, outcome.PerIP.String(), t.Peek(now, x.client))
	}
	if l := x.snap.Global; l != nil {
		add(outcome.Global, outcome.Global.String(), l.Peek(now))
	}
	if l := x.plan.Limit; l != nil {
		add(outcome.PerProvider, x.plan.Name, l.Peek(now))
	}
	for _, a := range x.plan.Accounts {
		if len(r.Accounts) < maxExplained && (x.attempts == 0 || a == x.account) {
			r.Accounts = append(r.Accounts, x.describeAccount(a, now))
		}
	}
	b := x.server.Breaker.Stats(now)
	r.Breaker = explain.Breaker{State: b.State.String(), Failures: b.Failures}
	if b.RetryAt != 0 {
		r.Breaker.Wait = seconds(b.RetryAt - now)
	}
	if f := b.Forced; f != nil {
		r.Breaker.Forced = f.Author
		if f.Reason != "" {
			r.Breaker.Forced += ": " + f.Reason
		}
	}
}

// maxExplained is how many accounts and attempts are described.
const maxExplained = 8

func (x *exchange) describeAccount(a *snapshot.Account, now int64) explain.Account {
	d := explain.Account{Name: a.Name, Paused: a.IsPaused(now)}
	for _, k := range a.Keys {
		d.Keys = append(d.Keys, explain.Key{Name: k.Name, State: k.State(now)})
	}
	for _, w := range a.Windows {
		_, has := w.Part.Take(now, 0)
		said := explain.Limit{Name: w.Of, Left: has.Remaining}
		if closed := w.Blocks(now, x.bill.price[slices.Index(a.Windows, w)]); closed > 0 {
			said.Closed, said.Left, said.Wait = true, 0, seconds(closed)
		}
		switch by := &x.bill.refused; {
		case by.window == w && x.refusedBy == outcome.Window:
			said.Verdict, said.Wait = explain.Refused, seconds(by.tight.tightest.RetryAfter)
		case a == x.account:
			said.Verdict = x.verdict(outcome.Window)
		}
		d.Windows = append(d.Windows, said)
	}
	return d
}

// verdict is what a limit has said; empty if it was not asked, or the request did not use
// what it gave.
func (x *exchange) verdict(scope outcome.LimitScope) string {
	step := x.turn.Status.Step
	switch {
	case scope == x.refusedBy:
		return explain.Refused
	case x.refusedBy != outcome.NoLimit:
		if scope < x.refusedBy {
			return explain.Passed
		}
	case scope <= outcome.Global:
		if x.tightPolicy != nil {
			return explain.Passed
		}
	case x.attempts > 0, x.kind == outcome.None && step != decision.Merged && !step.FromStore():
		return explain.Passed
	}
	return ""
}

// seconds are those of a wait; 0 for one without end.
func seconds(ns int64) float64 {
	if ns <= 0 || ns >= limit.Never {
		return 0
	}
	return time.Duration(ns).Seconds()
}
