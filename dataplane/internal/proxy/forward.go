package proxy

import (
	"math/rand/v2"
	"time"

	"apiproxy.internal/dataplane/internal/breaker"
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// forward sends the request, again if that is allowed and useful, and writes
// the answer. Each attempt has been charged to the provider's limit before it
// comes here.
func (p *Proxy) forward(x *exchange) {
	plan := x.plan
	if plan.Total > 0 {
		x.deadline = time.Now().Add(plan.Total)
	}
	plan.Budget.Request(x.now)
	for {
		now := p.Clock()
		permit, ok, wait, changed := x.server.Breaker.Acquire(now)
		p.tell(x, changed)
		if !ok {
			x.returnAttempt()
			if p.leaveServer(x, now) {
				continue
			}
			x.turn.Flight.ReleaseWaiters()
			p.refuseOpen(x, wait)
			return
		}
		if x.attempts > 0 {
			p.dropConn(x)
			plan.Metrics.Retry()
		}
		x.permit = permit
		p.attempt(x, now)
		pause, again := p.another(x)
		if !again {
			p.answer(x)
			return
		}
		if !x.answered || x.answer.Done() { // else there is more of the answer in hand to come
			p.dropConn(x)
		}
		if pause > 0 && !p.sleep(x, pause) {
			x.returnAttempt()
			p.answer(x)
			return
		}
	}
}

// refuseOpen answers a request that the breaker stops: with the answer in hand if
// it opened during a retry's pause, else with a stored response, else with a refusal.
func (p *Proxy) refuseOpen(x *exchange, wait time.Duration) {
	if x.answered {
		p.answer(x)
		return
	}
	if p.fallBack(x, decision.NoPermit) {
		return
	}
	detail := "the provider fails and its circuit breaker is open; wait for Retry-After"
	if x.server.Breaker.Stats(p.Clock()).Forced != nil {
		detail = "the provider's circuit breaker is open because an operator holds it; apiproxy breaker says who and why"
	}
	p.refuse(x, refusal{status: 503, kind: outcome.CircuitBreaker, retryAfter: int64(wait), detail: detail})
}

// isCutOff reports whether the node has cut its requests off.
func (p *Proxy) isCutOff() bool {
	select {
	case <-p.CutOff:
		return true
	default:
		return false
	}
}

// sleep waits for d. It reports false if there is no use in going on: the client has left,
// or the node has cut its requests off.
func (p *Proxy) sleep(x *exchange, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return !downstream.Gone(x.ctx.Conn())
	case <-p.CutOff:
		return false
	}
}

// another decides on one more attempt and charges it: at once with another account, else
// after a pause. Everything that could refuse it now is asked before the pause; the breaker
// is asked after it again.
func (p *Proxy) another(x *exchange) (time.Duration, bool) {
	plan := x.plan
	if plan.Accounts != nil && p.moveOn(x) {
		return 0, true
	}
	if x.retries >= plan.Retry.Times || !retry.Retryable(x.method, x.result) || downstream.Gone(x.ctx.Conn()) {
		return 0, false
	}
	now := p.Clock()
	if plan.State(now) != outcome.Closed {
		return 0, false
	}
	pause, ok := retry.WithRetryAfter(plan.Retry.Backoff(x.retries+1, rand.Uint64()), x.retryAfter())
	if !ok {
		return 0, false
	}
	if !x.deadline.IsZero() && time.Until(x.deadline) <= pause {
		return 0, false
	}
	if !x.turn.Flight.Retry() {
		return 0, false
	}
	if !p.takeAgain(x, now, snapshot.Tried{Keys: x.left.Keys}) {
		return 0, false
	}
	if x.budgetedAt, x.budgeted = plan.Budget.TryRetry(now); !x.budgeted {
		x.returnAttempt()
		return 0, false
	}
	x.retries++
	x.admittedAt = max(x.admittedAt, now)
	return pause, true
}

// retryAfter is how long the provider's answer asks to wait; 0 if it does not.
func (x *exchange) retryAfter() time.Duration {
	if !x.answered {
		return 0
	}
	return signal.RetryAfter(x.response.Fields, cache.Date(x.response.Fields, time.Now()))
}

// clientTurn is the time if there is a deadline that clientDone has to move.
func (x *exchange) clientTurn() (begin time.Time) {
	if !x.deadline.IsZero() {
		begin = time.Now()
	}
	return begin
}

// clientDone keeps the time that the node waited for the client, since begin, out
// of the provider's total: the client's side has bounds of its own.
func (x *exchange) clientDone(begin time.Time) {
	if begin.IsZero() {
		return
	}
	x.deadline = x.deadline.Add(time.Since(begin))
	if x.conn != nil {
		x.conn.SetLimit(x.deadline)
	}
}

// dropConn ends the use of the attempt's connection; it may serve again only if
// its answer was read to the end.
func (p *Proxy) dropConn(x *exchange) {
	if x.conn != nil {
		downstream.Unwatch(x.ctx.Conn())
		x.conn.Release(x.answered && x.answer.Done() && x.response.KeepAlive && x.failedBody == nil)
		x.conn = nil
	}
}

// conclude reports how an attempt ended, once: to the counters and the breaker.
func (p *Proxy) conclude(x *exchange, ended outcome.AttemptOutcome, now int64) {
	x.plan.Metrics.Attempt(ended)
	switch ended {
	case outcome.AttemptSuccess:
		p.releasePermit(x, breaker.Success, now)
	case outcome.AttemptCanceled:
		p.releasePermit(x, breaker.Released, now)
	default:
		p.releasePermit(x, breaker.Failure, now)
	}
}

// releasePermit gives the permit back; with no permit in hand it does nothing.
func (p *Proxy) releasePermit(x *exchange, o breaker.Outcome, now int64) {
	if x.plan == nil {
		return
	}
	permit := x.permit
	x.permit = breaker.Permit{}
	p.tell(x, x.server.Breaker.Done(now, permit, o))
}

func (p *Proxy) tell(x *exchange, t breaker.Transition) {
	if t.Changed() {
		p.BreakerChanged(x.server.Name, t)
	}
}
