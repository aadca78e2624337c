package chaincheck

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/proxy/env"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/selection"
)

// A caller can have seen a block at a spare that the first upstream lacks. Reads at the head then prefer the spare.
// That is only a preference, because the spare's head may be false, and must not cost a caller its result.

// maxLead is the most blocks by which a spare's head is believed to be ahead. A spare that gets the reads keeps
// naming its head, so a false one would otherwise keep them for ever.
const maxLead = 4

// hedgedHeadWait is how long after the start of a check hedged reads wait for the first upstream's head. It covers a
// usual round trip. A longer wait would defeat hedging whenever that upstream is slow.
const hedgedHeadWait = 250 * time.Millisecond

// yieldsToSpare reports whether the request's first attempt should go to a spare in place of s. It may wait for the
// head of s.
func (x *Checker) yieldsToSpare(s *upstream.Server, calls []jsonrpc.Call, await Await) (yields, waited bool) {
	now := x.env.Clock()
	seen := min(x.knownHead, x.Network.NamedElsewhere(now, s.Name))
	isFirstChoice := !x.in.Plan.IsSpare(s) && x.history.Attempts == 0 && !x.HasYielded
	// On a fast chain nearly every read would otherwise wait for the next head check.
	isLevel := x.Network.HasBlock(s.Name, seen) || x.Network.WasJustLevel(now, s.Name)
	if !isFirstChoice || isLevel || !slices.ContainsFunc(calls, x.dependsOnHead) || !x.others.AnotherSpareCanServe(s, selection.Working) {
		return false, false
	}
	if s.Health.Silence.IsUnresponsive(now) { // Reads must go on confirming the hang, or transactions would return to s.
		return false, false
	}
	// Transactions stay at s, and a spare hears of them seconds later.
	if slices.ContainsFunc(calls, func(c jsonrpc.Call) bool { return c.PendingNonceOf() != 0 }) {
		return false, false
	}
	done, deadline := x.Network.CheckBlock(x.env.Clock, time.Sleep, x.poll.source(0), s.Name, seen)
	isHedged := x.in.Plan.HedgeAfter > 0
	if isHedged {
		deadline -= int64(chain.HeadCheckTimeout - hedgedHeadWait)
	}
	waited = await(done, deadline)
	if isHedged && done != nil && !env.IsClosed(done) { // A distant upstream is usually level, and alone knows the pending transactions.
		return false, waited
	}
	x.HasYielded = !x.Network.HasBlock(s.Name, seen) && x.Network.HasBlock(s.Name, seen-min(seen, maxLead))
	return x.HasYielded, waited
}
