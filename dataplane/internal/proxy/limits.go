package proxy

import (
	"math"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/quota"
)

// takeFairness asks the limits that hold whatever the provider, before the cache is
// asked. A refusal by one gives back what those before it took.
func (p *Proxy) takeFairness(x *exchange) bool {
	if t := x.snap.PerIP; t != nil {
		d, ref := t.Take(x.now, x.client)
		if later, ok := p.catchUp(x, d, x.now); ok {
			d, ref = t.Take(later, x.client)
		}
		x.note(d, &x.snap.PerIPPolicy)
		if !d.OK {
			return p.refuseLimit(x, outcome.PerIP, d, x.snap.PerIPExhausted)
		}
		x.perIPRef, x.tookPerIP = ref, true
		if s := x.snap.HeavyHitters; s != nil {
			s.Note(x.client, ref)
		}
	}
	return p.takeShared(x, outcome.Global, x.snap.Global)
}

// takeShared asks one limit that nodes share; nil lets everything pass.
func (p *Proxy) takeShared(x *exchange, scope outcome.LimitScope, l *snapshot.Limit) bool {
	if l == nil {
		return true
	}
	d := p.take(x, l, x.now)
	x.note(d, &l.Policy)
	if !d.OK {
		p.returnFairness(x)
		return p.refuseShared(x, scope, l, d)
	}
	x.took[scope] = l
	return true
}

// takeProvider charges the first attempt to the provider's limit.
func (p *Proxy) takeProvider(x *exchange) bool {
	x.admittedAt = max(x.admittedAt, x.now, x.waited)
	x.fair = x.tight
	if p.takeAttempt(x, max(x.now, x.waited), snapshot.Tried{}) {
		return true
	}
	if x.bill.refused.tooDear {
		return p.refuseUnpaid(x, false)
	}
	by := x.tight    // who refuses is the tightest
	x.tight = x.fair // a stored response tells of the fairness limits only
	if p.fallBack(x, decision.NoQuota) {
		return false
	}
	x.tight = by
	if x.bill.refused.window != nil || x.bill.refused.idle {
		return p.refuseUnpaid(x, false)
	}
	p.returnFairness(x)
	return p.refuseShared(x, outcome.PerProvider, x.plan.Limit, x.tightest)
}

// takeAttempt charges one attempt to the provider's limit and the windows of an account that
// is not in tried, or to none of them.
func (p *Proxy) takeAttempt(x *exchange, now int64, tried snapshot.Tried) (ok bool) {
	x.tight = x.fair // what another account has left does not matter
	if l := x.plan.Limit; l != nil {
		d := p.take(x, l, now)
		x.note(d, &l.Policy)
		if x.charged = d.OK; !d.OK {
			return false
		}
	}
	if x.account != nil && !p.takeAccount(x, now, tried) {
		x.returnAttempt()
		return false
	}
	return true
}

// takeAgain is takeAttempt for a request that was sent before: if it fails, the answer in hand
// tells of the limits as they were.
func (p *Proxy) takeAgain(x *exchange, now int64, tried snapshot.Tried) bool {
	before := x.tight
	if p.takeAttempt(x, now, tried) {
		return true
	}
	x.tight = before
	return false
}

// take takes one token. Where the limit is so thin that its tokens stay with the
// leader, it waits for the one that the refusal has asked for.
func (p *Proxy) take(x *exchange, l *snapshot.Limit, now int64) limit.Decision {
	d := l.Take(now)
	switch {
	case d.OK:
	case l.Lease == nil:
		if later, ok := p.catchUp(x, d, now); ok {
			d = l.Take(later)
		}
	default:
		if ask := l.Lease.Ask(p.Clock(), quota.Token, d); ask != nil { // the clock is read again, see catchUp
			d = p.await(x, ask)
		}
	}
	return d
}

// catchUp moves the request's time of admission to now if d, decided for the moment then, is
// a refusal whose wait is over. The caller then asks the bucket again. A request that others
// have overtaken since it read the clock finds less in a bucket than there is.
func (p *Proxy) catchUp(x *exchange, d limit.Decision, then int64) (now int64, ok bool) {
	if d.OK {
		return 0, false
	}
	if now = p.Clock(); d.RetryAfter > now-then {
		return 0, false
	}
	x.admittedAt = now
	return now, true
}

// await waits until the leader has lent what was asked for, as long as there is use in it.
func (p *Proxy) await(x *exchange, ask *lease.Ask) limit.Decision {
	patience := time.NewTimer(time.Duration(ask.Patience()))
	defer patience.Stop()
	select {
	case <-ask.Done():
	case <-patience.C:
	case <-p.CutOff:
	}
	d := ask.End()
	if d.OK {
		x.admittedAt = ask.At()
	}
	return d
}

// returnAttempt gives back what an attempt that was not sent was charged, if it was.
func (x *exchange) returnAttempt() {
	x.settleWindows(false, x.now)
	if x.charged {
		x.plan.Limit.Refund(1)
	}
	if x.budgeted {
		x.plan.Budget.Return(x.budgetedAt)
	}
	x.charged, x.budgeted = false, false
}

func (p *Proxy) returnFairness(x *exchange) {
	if x.tookPerIP {
		x.snap.PerIP.Refund(x.perIPRef)
	}
	for _, l := range x.took {
		if l != nil {
			l.Refund(1)
		}
	}
	x.tookPerIP, x.took = false, [outcome.LimitScopes]*snapshot.Limit{}
}

// tookFairness reports whether the fairness limits let the request pass, and nothing
// was given back.
func (x *exchange) tookFairness() bool {
	return x.tookPerIP || x.took != [outcome.LimitScopes]*snapshot.Limit{}
}

// note keeps the decision of the limit with the least left; a later decision of
// the same limit replaces the earlier one.
func (x *exchange) note(d limit.Decision, policy *limit.Policy) { x.noteRoom(d, policy, d.Remaining) }

// noteRoom is note for a limit in which requests have different prices: it has room for so
// many like this one.
func (x *exchange) noteRoom(d limit.Decision, policy *limit.Policy, room int64) {
	x.noteVerdict(d, policy, room)
	if d.OK && d.Remaining == 0 && d.RetryAfter == limit.Never {
		room = math.MaxInt64 // a thin limit: the leader has its tokens, and only it knows how many
	}
	if x.tightPolicy == nil || x.tightPolicy == policy || !d.OK || room < x.room {
		x.tight = tight{d, policy, room}
	}
}

// refuseShared says so if the refusal comes from having no part of a limit rather
// than from having used it up.
func (p *Proxy) refuseShared(x *exchange, scope outcome.LimitScope, l *snapshot.Limit, d limit.Decision) bool {
	if now := p.Clock(); l.Ended(now) || l.Lease.Stranded(now) {
		d.RetryAfter = int64(time.Second) // a controller that is heard gives one at once
		return p.refuseLimit(x, scope, d, noLease)
	}
	return p.refuseLimit(x, scope, d, l.Exhausted)
}

const noLease = "no_lease: this node has no share of the limit: the controller is unavailable, or has not given it one yet"

func (p *Proxy) refuseLimit(x *exchange, scope outcome.LimitScope, d limit.Decision, why string) bool {
	x.refusedBy = scope
	r := refusalLimit
	r.detail, r.retryAfter = why, d.RetryAfter
	return p.refuse(x, r)
}

// appendRateLimit writes the RateLimit fields of the tightest limit.
func (x *exchange) appendRateLimit(h *fasthttp.ResponseHeader) {
	if x.tightPolicy == nil {
		return
	}
	h.Add("RateLimit-Policy", x.tightPolicy.String()) // a list: the provider's may be there
	x.scratch = x.tightPolicy.AppendRateLimit(x.scratch[:0], x.tightest)
	h.AddBytesV("RateLimit", x.scratch)
}
