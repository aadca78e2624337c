package proxy

import (
	"math/rand/v2"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// another decides on one more attempt and charges it: at once with another account, else
// after a pause. Everything that could refuse it now is asked before the pause; the breaker
// is asked after it again.
func (p *Proxy) another(x *exchange) bool {
	plan := x.plan
	if plan.Accounts != nil && p.moveOn(x) {
		return true
	}
	if x.retries >= plan.Retry.Times || !retry.Retryable(x.method, x.result) || x.session.Gone() {
		return false
	}
	now := p.Clock()
	if plan.State(now) != outcome.Closed {
		return false
	}
	pause, ok := retry.WithRetryAfter(plan.Retry.Backoff(x.retries+1, rand.Uint64()), x.retryAfter())
	if !ok || !x.hasTime(pause) || !x.turn.Flight.Retry() {
		return false
	}
	x.retries++
	return p.reserve(x, now, false) && p.pause(x, pause)
}

// pause charges the retry budget and waits before a retry. It reports false if there will be none.
func (p *Proxy) pause(x *exchange, d time.Duration) bool {
	if !x.answered || x.stream.Body.Done() { // else there is more of the answer in hand to come
		p.close(x, x.attempt)
	}
	next := x.upcoming()
	if x.hasTime(d) && next.TakeRetry(p.Clock(), x.plan.Budget) && (d == 0 || p.wait(x, nil, d) && !x.session.Gone()) {
		return true
	}
	p.close(x, next)
	return false
}

// moveOn charges another attempt after one that is over: with another account or key if this
// one was refused, or if its server has failed.
func (p *Proxy) moveOn(x *exchange) bool {
	switch {
	case x.Meter.Means.Refused():
		return p.leaveAccount(x)
	case !x.plan.HasServers(), !x.Meter.Garbled && !retry.Retryable(outcome.MethodGet, x.result), x.result.RequestWritten && !x.isRepeatable(), x.session.Gone():
		return false
	}
	return p.leaveServer(x, x.Server)
}

// leaveAccount does so for a refused request. The provider has not carried it out, so it may
// be sent again whatever the method.
func (p *Proxy) leaveAccount(x *exchange) bool {
	if x.Meter.Part || !x.result.BodyReplayable || x.mustStream() && !x.isForQuota() || x.session.Gone() {
		return false
	}
	if x.Meter.Means != signal.BadKey {
		x.ticket.Left.AddAccount(&x.plan.Provider, x.Account)
		return p.takeNext(x, true) || p.waitForAccount(x)
	}
	return x.ticket.Left.Keys.Add(x.Key) && p.takeNext(x, true)
}

// longestWait is how long a request waits for its account to open.
const longestWait = 2 * time.Second

// waitForAccount lets a request wait whose only account was asked too fast. It waits again if
// what other nodes were told has closed the account for a moment longer.
func (p *Proxy) waitForAccount(x *exchange) bool {
	policy, latest := &x.plan.Retry, p.Clock()+int64(longestWait)
	if x.Meter.Means != signal.SlowDown || x.retries >= policy.Times {
		return false
	}
	for wait, opens := x.ClosedFor, true; opens; wait, opens = x.ticket.Refusal.OpensAfter() {
		left := time.Duration(latest - p.Clock())
		if wait > left || !p.pause(x, min(wait+policy.Backoff(x.retries+1, rand.Uint64()), left)+time.Millisecond) {
			return false
		}
		if p.takeNext(x, false) {
			x.retries++
			return true
		}
	}
	return false
}

// leaveServer charges an attempt to an account that has another server than the one that
// has just failed or refused to be asked.
func (p *Proxy) leaveServer(x *exchange, s *upstream.Server) bool {
	if !x.plan.HasServers() {
		return false
	}
	x.ticket.Left.AddServer(&x.plan.Provider, s)
	return p.takeNext(x, true)
}

// takeNext reserves an attempt that is made at once.
func (p *Proxy) takeNext(x *exchange, elsewhere bool) bool {
	return x.hasTime(0) && p.reserve(x, p.Clock(), elsewhere)
}

// retryAfter is how long the provider's response asks to wait; 0 if it does not.
func (x *exchange) retryAfter() time.Duration { return x.Meter.RetryAfter(time.Now()) }
