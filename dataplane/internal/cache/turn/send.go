package turn

import (
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// The node rewrites a JSON-RPC body when it pins calls, or sends only some calls under its own ids.
// The caller must be no worse off for that, so a rewrite that spoils the response is undone.

// Send returns the body for an attempt, or nil if the body from Ask stands. Call it just before each
// attempt, because the head may change during a wait for quota.
func (t *Turn) Send(now int64) (body []byte) {
	b := &t.batch
	if b.chain == nil {
		return nil
	}
	b.beginAttempt(now)
	if t.kind != b { // The cache takes no part, and only the chain sees the response; see Watch.
		return nil
	}
	b.limitJoining(t)
	hash := ""
	if b.mayPin(t, now) {
		hash = b.view.Pin
	}
	b.setPins(hash)
	switch {
	case b.hasPins():
		b.pinnedRequest = b.calls.AppendCalls(b.pinnedRequest[:0])
		return b.pinnedRequest
	case b.calls.Own:
		return b.request
	}
	return t.request.Body
}

// HasPins reports whether a call was sent with a block's hash in place of latest.
func (t *Turn) HasPins() bool { return t.kind == &t.batch && t.batch.hasPins() }

// IsRewritten reports whether the provider got other calls than the caller's.
func (t *Turn) IsRewritten() bool {
	return t.HasPins() || (t.kind == &t.batch && t.batch.calls.Own)
}

// Resend returns the body for another attempt if the rewrite has cost the request all of its results,
// and otherwise nil. Call it before Settle.
func (t *Turn) Resend(a Answer, now int64) (body []byte) {
	b := &t.batch
	if a.Head == nil || a.Means == Limited || a.status() == 429 || !b.onlyReads() {
		return nil
	}
	t.answer = a
	if b.hasPins() {
		b.read(t)
		if !b.survivesFailedPins(&a) && b.checkPins(&a, now) {
			b.pinFailed = true
			return b.ask(t)
		}
	}
	// An event stream cannot be joined with stored results, so the caller's whole batch is sent.
	if b.calls.Own && a.status() == 200 && http1.IsEventStream(a.Head.Fields) && b.calls.Distinct() {
		b.calls.AskAll()
		b.calls.Own = false
		return t.request.Body
	}
	return nil
}

// onlyReads reports whether the calls may be sent twice.
func (b *batch) onlyReads() bool {
	return !slices.ContainsFunc(b.results, func(r result) bool { return r.class == jsonrpc.Never })
}
