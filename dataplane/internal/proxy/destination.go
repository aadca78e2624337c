package proxy

import (
	"math/rand/v2"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// destination is where the request goes. Where there are several accounts it is
// chosen for each attempt.
type destination struct {
	server  *snapshot.Server
	account *snapshot.Account // nil = the provider has no plan
	key     *snapshot.Key
}

// takeAccount charges an attempt to the first account that can pay for it and is not in
// tried. Without one the destination stays as it was, and the bill tells of the window that opens
// first.
func (p *Proxy) takeAccount(x *exchange, now int64, tried snapshot.Tried) bool {
	before, tight, isFirst := x.destination, x.tight, tried == snapshot.Tried{}
	x.bill.refused = accountRefusal{}
	for a, key := x.plan.Pick(now, &tried, false); a != nil; a, key = x.plan.Pick(now, &tried, false) {
		x.useAccount(a, key)
		if p.takeWindows(x, now) && p.takeTrials(x, now) {
			return true
		}
		x.tight = tight
	}
	by := &x.bill.refused
	if isFirst { // a breaker that is in the way says so itself
		for a, key := x.plan.Pick(now, &tried, true); a != nil; a, key = x.plan.Pick(now, &tried, true) {
			if !by.opensLaterThan(a.Server, now) {
				continue
			}
			if x.useAccount(a, key); p.takeWindows(x, now) && p.takeTrials(x, now) {
				return true
			}
			x.tight = tight
		}
	}
	if by.idle = by.window == nil; !by.idle && !by.tooDear {
		x.tight = by.tight
	}
	x.useAccount(before.account, before.key)
	return false
}

func (x *exchange) useAccount(a *snapshot.Account, key *snapshot.Key) {
	another := x.account != a
	x.destination = destination{server: a.Server, account: a, key: key}
	if another {
		x.findPrice() // it may have another plan
	}
}

// moveOn charges another attempt after one that is over: with another account or key if this
// one was refused, or if its server has failed.
func (p *Proxy) moveOn(x *exchange) bool {
	switch {
	case x.told.means.Refused():
		return p.leaveAccount(x)
	case !x.plan.HasServers(), !x.told.garbled && !retry.Retryable(outcome.MethodGet, x.result), x.result.RequestWritten && !x.isRepeatable(), downstream.Gone(x.ctx.Conn()):
		return false
	}
	return p.leaveServer(x, p.Clock())
}

// leaveAccount does so for a refused request. The provider has not carried it out, so it may
// be sent again whatever the method.
func (p *Proxy) leaveAccount(x *exchange) bool {
	if x.told.part || !x.result.BodyReplayable || x.mustStream() && !x.isForQuota() || downstream.Gone(x.ctx.Conn()) {
		return false
	}
	if x.told.means != signal.BadKey {
		x.left.AddAccount(x.plan, x.account)
		return p.takeNext(x, p.Clock(), x.left) || p.waitForAccount(x)
	}
	return x.left.Keys.Add(x.key) && p.takeNext(x, p.Clock(), x.left)
}

// longestWait is how long a request waits for its account to open.
const longestWait = 2 * time.Second

// waitForAccount lets a request wait whose only account was asked too fast. It waits again if
// what other nodes were told has closed the account for a moment longer.
func (p *Proxy) waitForAccount(x *exchange) bool {
	policy, latest := &x.plan.Retry, p.Clock()+int64(longestWait)
	if x.told.means != signal.SlowDown || x.retries >= policy.Times {
		return false
	}
	for wait, opens := x.told.wait, true; opens; wait, opens = x.bill.refused.opensAfter() {
		left := time.Duration(latest - p.Clock())
		if wait > left || !p.pause(x, min(wait+policy.Backoff(x.retries+1, rand.Uint64()), left)+time.Millisecond) {
			return false
		}
		if p.takeNext(x, p.Clock(), snapshot.Tried{Keys: x.left.Keys}) {
			x.retries++
			return true
		}
		x.returnAttempt()
	}
	return false
}

// pause sleeps before a request is sent to the same account again. That is a retry like any
// other: the budget must have room for it. It reports false if there will be none.
func (p *Proxy) pause(x *exchange, d time.Duration) bool {
	if !x.deadline.IsZero() && time.Until(x.deadline) <= d {
		return false
	}
	if x.budgetedAt, x.budgeted = x.plan.Budget.TryRetry(p.Clock()); !x.budgeted {
		return false
	}
	if x.answer.Done() {
		p.dropConn(x)
	}
	if !p.sleep(x, d) {
		x.returnAttempt()
		return false
	}
	return true
}

// leaveServer charges an attempt to an account that has another server than the one that
// has just failed or refused to be asked.
func (p *Proxy) leaveServer(x *exchange, now int64) bool {
	if !x.plan.HasServers() {
		return false
	}
	x.left.AddServer(x.plan, x.server)
	return p.takeNext(x, now, x.left)
}

// takeNext charges an attempt that is made at once to what is not in tried.
func (p *Proxy) takeNext(x *exchange, now int64, tried snapshot.Tried) bool {
	if !x.deadline.IsZero() && time.Until(x.deadline) <= 0 || !p.takeAgain(x, now, tried) {
		return false
	}
	x.admittedAt = max(x.admittedAt, now)
	return true
}

// firstDestination is the one for a request that has not been charged yet.
func firstDestination(plan *snapshot.Plan) destination {
	w := destination{server: plan.Server, key: plan.Key}
	if plan.Accounts != nil {
		w.account = plan.Accounts[0]
	}
	return w
}
