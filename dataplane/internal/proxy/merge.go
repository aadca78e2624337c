package proxy

import (
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/coalesce"
	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
)

// merge lets a request wait for another one that asks the same. It returns true
// if this one has to ask the provider itself.
func (p *Proxy) merge(x *exchange) bool {
	t := &x.turn
	if !t.Mergeable() {
		return true
	}
	if p.flights.Lead(&t.Flight, t.Key()) {
		return !p.cameLate(x)
	}
	if t.Stored.Found && x.plan.State(p.Clock()) == outcome.HalfOpen {
		// Somebody is trying the provider, which may take as long as it fails to answer.
		return !p.fallBack(x, decision.NoPermit)
	}
	timer := time.NewTimer(patience(x.plan))
	defer timer.Stop()
	left := make(departure)
	downstream.Watch(x.ctx.Conn(), left)
	how, result := p.flights.Wait(&t.Flight, t.Key(), left, timer.C)
	downstream.Unwatch(x.ctx.Conn())
	now := p.Clock()
	switch how {
	case coalesce.Lead:
		if p.cameLate(x) {
			return false
		}
	case coalesce.Shared:
		if result.Status != 0 {
			p.passShared(x, &result)
			return false
		}
		if t.LookAgain(now); t.Stored.Found && t.Stored.Evaluation.Use == cache.Fresh {
			p.serveStored(x, decision.Merged)
			return false
		}
	case coalesce.Failed:
		p.passFailure(x, &result)
		return false
	case coalesce.GaveUp:
		if left.happened() {
			return p.refuse(x, refusalLeft)
		}
		if !p.fallBack(x, decision.Failed) {
			p.refuse(x, p.unanswered(outcome.AttemptTimeout))
		}
		return false
	}
	x.waited = now // the provider's limit is asked now
	return true
}

// cameLate looks again if a flight has ended since, whose answer is stored now,
// and answers with that.
func (p *Proxy) cameLate(x *exchange) bool {
	if x.ended == p.flights.Ended() {
		return false
	}
	now := p.Clock()
	x.turn.LookAgain(now)
	if x.turn.Arrive(x.plan.State(now)) != decision.Fresh {
		return false
	}
	x.turn.ShareStored()
	p.serveStored(x, decision.Fresh)
	return true
}

// passFailure answers after the provider has failed for somebody else.
func (p *Proxy) passFailure(x *exchange, s *turn.Shared) {
	x.turn.Status.FwdStatus = s.Status
	if !p.fallBack(x, decision.Failed) {
		p.passShared(x, s)
	}
}

// passShared answers as the one who led was answered, as far as that may be told.
func (p *Proxy) passShared(x *exchange, s *turn.Shared) {
	x.turn.Status.Step = decision.Merged
	switch {
	case s.Status == 0:
		p.refuse(x, p.unanswered(s.Outcome))
		return
	case !s.HasAnswer():
		p.refuse(x, refusal{status: s.Status, kind: outcome.Upstream5xx, retryAfter: int64(s.RetryAfter),
			detail: "the provider failed; its answer to another request like this one cannot be shared"})
		return
	}
	x.passStatus(s.Status)
	x.writeFields(s.Status, s.Fields, everyField)
	p.ownHeaders(x)
	x.ctx.Response.SwapBody(x.absoluteLinks(x.turn.AppendShared(x.ctx.Response.SwapBody(nil)[:0], s)))
	if x.bytesOut = int64(len(x.ctx.Response.Body())); x.method == outcome.MethodHead {
		x.bytesOut = 0
	}
}

// streamPatience is how long those who wait are kept from asking themselves while
// the answer is passed on to the first client, at whose pace it is stored.
const streamPatience = 500 * time.Millisecond

// boundWaiting leaves a flight open until its streamed answer is stored, if there is
// somebody to wait for that, and for a short time only.
func (x *exchange) boundWaiting() {
	if c := x.claim; c.from != nil {
		time.AfterFunc(streamPatience, func() { c.from.End(c.key, tier.Alone) })
	}
	if !x.turn.Flight.IsWaitedFor() {
		x.turn.Flight.ReleaseWaiters()
		return
	}
	flight := x.turn.Flight
	time.AfterFunc(streamPatience, func() { flight.ReleaseWaiters() })
}

// refresh asks about a stale response in the background (RFC 5861 §3), unless
// somebody does already. It is paid for like any other request to the provider,
// and is neither logged nor counted as one of a client.
func (p *Proxy) refresh(x *exchange) {
	var lead coalesce.Ticket[turn.Shared]
	if !p.flights.Lead(&lead, x.turn.Key()) {
		return
	}
	defer func() { lead.Abandon() }() // should anything panic before it is handed on
	ctx := new(fasthttp.RequestCtx)
	ctx.Init(&x.ctx.Request, x.ctx.RemoteAddr(), nil)
	y := p.begin(ctx)
	y.background = true
	y.turn.Flight, lead = lead, coalesce.Ticket[turn.Shared]{}
	go p.refreshNow(y)
}

func (p *Proxy) refreshNow(x *exchange) {
	s := p.refreshOnce(x)
	if s == nil {
		return
	}
	buf := make([]byte, 4<<10)
	for s.x.turn.IsCollecting() { // until it is stored, or will not be
		if _, err := s.Read(buf); err != nil {
			break
		}
	}
	_ = s.CloseWithError(nil)
}

// refreshOnce sends the request. A streamed answer is left to be read and closed.
func (p *Proxy) refreshOnce(x *exchange) (s *stream) {
	defer p.end(x)
	if !p.admit(x) || x.plan == nil || !x.plan.HasKey(p.Clock()) || !x.turn.Begin(p.Cache, x.plan, x.question()) {
		return nil
	}
	x.turn.Refresh(x.now)
	if p.isAskedFor(x) {
		return nil
	}
	x.turn.Ask()
	if !p.takeAttempt(x, x.now, snapshot.Tried{}) {
		return nil
	}
	x.admittedAt = x.now
	p.forward(x)
	return x.stream
}

// patience is how long a request waits for another one's answer: as long as it
// might wait for its own.
func patience(plan *snapshot.Plan) time.Duration {
	if plan.Total > 0 {
		return plan.Total
	}
	return plan.Timeouts.Connect + plan.Timeouts.Send + plan.Timeouts.Read
}

// departure tells that the client has left; it is a downstream.Canceler.
type departure chan struct{}

// Cancel implements downstream.Canceler. It is called once at most.
func (d departure) Cancel() { close(d) }

func (d departure) happened() bool {
	select {
	case <-d:
		return true
	default:
		return false
	}
}
