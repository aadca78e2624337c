package chaincheck

import (
	"apiproxy.internal/dataplane/internal/chain/pending"
	"apiproxy.internal/dataplane/internal/proxy/dispatch/attempt"
)

// FindNonces sets Nonces, and reports whether the response must be read for them. It precedes each attempt,
// because sending a streamed body overwrites its start.
func (x *Checker) FindNonces() bool {
	x.Nonces = nil
	if q := &x.in.Request; q.Calls && x.in.Plan.RPC.Upstreams != nil {
		x.Nonces = pending.Find(q.Body, !q.Streamed)
	}
	if x.Nonces == nil {
		return false
	}
	x.Nonces.Chain, x.Nonces.Sent = x.Network, x.env.Clock()
	if x.Network == nil { // A socket's calls have none.
		x.Nonces.Chain = x.turn.Chain(x.in.Now)
	}
	return true
}

// OffersUsedNonce follows each attempt, and notes the transactions that it has got accepted. It reports whether
// the response must be dropped for a used nonce. If the request cannot be repeated, only that call gets an error.
func (x *Checker) OffersUsedNonce() bool {
	a := x.history.Last
	if x.Nonces == nil || !a.Answered {
		return false
	}
	news, corrected := x.Nonces.Review(x.env.Clock(), a.Server.Name, a.PlainBody(attempt.MaxEdited))
	x.turn.AddMined(news)
	if corrected == nil {
		return false
	}
	a.ReplaceHeld(corrected)
	if !x.in.IsReplayableRead() {
		return false
	}
	x.SpareLags = true
	return true
}
