package dispatch

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission/abandonment"
	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// This file applies the rule of package abandonment to a request's first wait for quota.

// mayDemote leaves out work that has begun, and writes, which no later request or stale copy replaces.
// Under max_concurrent most POSTs are prompts for a model, so only JSON-RPC writes are left out.
func (x *Dispatcher) mayDemote() bool {
	isFirstWait := x.Attempts == 0 && x.in.Mode == inbound.ForCaller && x.in.Socket == inbound.NoSocket
	return isFirstWait && (x.isReplayableRead() || x.isCappedWrite())
}

func (x *Dispatcher) isCappedWrite() bool {
	return x.in.Plan.Concurrency != nil && !x.in.Request.Calls && !x.isReplayableRead()
}

func (x *Dispatcher) abandonmentKey() abandonment.Key {
	return abandonment.Key{Caller: x.in.CallerName(), Provider: x.in.Plan.Name, Writes: x.isCappedWrite()}
}

// awaitWithReviews is AwaitTicket, during which Wait calls reviewPlace.
func (x *Dispatcher) awaitWithReviews() (proceeds bool) {
	began := x.env.Clock()
	x.Queue.review = time.After(0)
	proceeds = x.AwaitTicket()
	x.Queue.review, x.Queue.turnAt = nil, x.env.Clock()
	x.Queue.forTurn += time.Duration(x.Queue.turnAt - began)
	return proceeds
}

// reviewPlace lets other requests pass while the caller is likely to give up. It reports false if a stale
// copy can serve the caller in time instead.
func (x *Dispatcher) reviewPlace() (keepsWaiting bool) {
	now := x.env.Clock()
	inVain, age := x.room.abandonments.NoteWaiting(x.abandonmentKey(), now), time.Duration(now-x.Ticket.Arrived)
	isDemoted, next := false, abandonment.MinWait
	switch {
	case age < inVain.From:
		next = min(next, inVain.From-age)
	case age < inVain.Until:
		isDemoted, next = true, min(next, inVain.Until-age)
		x.Queue.WasDemoted = true
	}
	if isDemoted && x.hasStaleCopyFor(decision.NoQuota) {
		x.Queue.Denial = prefersCopy
		return false
	}
	x.Ticket.Demote(isDemoted)
	x.Queue.review = time.After(next)
	return true
}

// noteAbandonment follows the last attempt. It looks at the connection itself, because a sweep comes too late.
func (x *Dispatcher) noteAbandonment() {
	if x.Queue.forTurn < abandonment.MinWait {
		return
	}
	now := x.env.Clock()
	latency := time.Duration(now - x.Queue.turnAt)
	if x.in.Session.Gone() && x.Queue.forTurn > latency { // Otherwise the provider was too slow.
		x.room.abandonments.NoteLost(x.abandonmentKey(), now, time.Duration(x.Queue.turnAt-x.Ticket.Arrived), latency)
	} else {
		x.room.abandonments.NoteServed(x.abandonmentKey())
	}
}

// HasMostlyQueued reports whether the wait for quota, rather than the provider, has kept the caller waiting.
func (x *Dispatcher) HasMostlyQueued() bool {
	return x.Queue.Spent-x.Queue.ForRecovery >= max(abandonment.MinWait, time.Duration(x.Upstream))
}
