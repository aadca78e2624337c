package dispatch

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/upstream/selection"
)

// A poll prefers the first upstream, because a spare may lag. But if it returns late, the confirmed head
// expires, and all cached state is paid again. So it waits and retries there only briefly.

// maxPollDelay is half of the time that a poll has until the confirmed head expires.
func (x *Dispatcher) maxPollDelay() time.Duration { return x.in.Plan.RPC.TTL[jsonrpc.Latest] / 10 }

// ChooseForPoll is chooseFirst for a request that the node sends for itself, to one upstream if that is named.
func (x *Dispatcher) ChooseForPoll(name string) {
	if name == "" {
		x.avoidWrongChains()
		x.prefer(x.env.Clock(), selection.Request{
			IsPoll: x.in.Plan.HasServers() && !x.in.Plan.MostLeft, IsStalled: x.checkStall(),
			MaxWait: min(x.in.MaxWait(), x.maxPollDelay()),
		})
	} else if x.in.Plan.HasServers() {
		x.Ticket.Excluded.Avoid(x.in.Plan.AccountsWhere(func(a *admission.Account) bool { return a.Server.Name != name }))
	}
}

// ReservePoll charges a request that the node sends for itself, after a wait of up to maxWait.
func (x *Dispatcher) ReservePoll(maxWait time.Duration) bool {
	if x.Ticket.Excluded.HasPreference() { // It waits briefly for that upstream, ahead of the queue.
		maxWait = x.choice.MaxWait
		x.Ticket.Arrived = max(x.in.Now-int64(x.in.MaxWait()), 1)
	}
	x.Ticket.KeepsPlace, x.Ticket.IsPoll = maxWait > 0, true
	if x.Reserve(x.env.Clock(), false) {
		return true
	}
	return (maxWait > 0 && x.AwaitQuota(false, maxWait)) || x.ReserveWithoutPreference()
}

func (x *Dispatcher) isPollAtPreferred() bool {
	return x.Ticket.IsPoll && x.Ticket.Excluded.HasPreference()
}

// delaysPoll reports whether a poll should fail over instead of waiting for a retry.
func (x *Dispatcher) delaysPoll(backoff time.Duration) bool {
	return x.isPollAtPreferred() && time.Duration(x.env.Clock()-x.in.Now)+backoff > x.maxPollDelay()
}
