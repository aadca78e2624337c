package turn

import (
	"slices"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
)

// onlyReads reports whether the calls may be sent twice.
func (b *batch) onlyReads() bool {
	return !slices.ContainsFunc(b.results, func(r result) bool { return r.class == jsonrpc.Never })
}

// mayRevealBlock reports whether a call that is asked may name a block above the head.
func (b *batch) mayRevealBlock() bool {
	for i := range b.results {
		call, s := &b.calls.Calls[i], &b.results[i].subject
		if call.Asked && call.NamesBlock() && (s.About != jsonrpc.Numbered || s.Number > b.view.Head.Number) {
			return true
		}
	}
	return false
}

// pin has the calls that read state at "latest" ask for the confirmed head by its hash. A caller who
// refuses stored results gets the provider's own "latest", and so does a batch that could not be sent
// again or that may name a newer block itself.
func (b *batch) pin(t *Turn) {
	b.pinned = false
	if b.chain == nil {
		return
	}
	b.view = b.chain.View()
	may := !b.direct && b.lookedAt < b.view.PinUntil && t.Directives.TakesStored() && b.onlyReads() && !b.mayRevealBlock()
	for i := range b.results {
		call := &b.calls.Calls[i]
		call.Pin = ""
		if may && call.Asked && b.results[i].subject.Pinnable {
			call.Pin, b.pinned = b.view.Pin, true
		}
	}
}

// Resend comes before Settle. It returns the body to send instead, if the response is of no use
// only because of what the node changed in the request; otherwise nil.
func (t *Turn) Resend(a Answer, now int64) (body []byte) {
	b := &t.batch
	if a.Head == nil || a.Means == Limited || a.status() == 429 || !b.onlyReads() {
		return nil
	}
	t.answer = a
	b.read(t)
	switch {
	case b.pinned && b.pinFailed(&a, now), !b.direct && b.outdatesStored(t, now):
		b.direct = true
	case b.calls.Own && a.Streamed && a.status() == 200 && b.calls.Distinct():
		b.whole = true
	default:
		return nil
	}
	return b.ask(t)
}

// pinFailed reports whether the response does not stand for "latest", as when the backend lacks the block.
func (b *batch) pinFailed(a *Answer, now int64) bool {
	failed := !b.fits && (a.status()/100 == 4 || b.refused || a.status() == 200 && !a.Streamed)
	for i := range b.results {
		if call, answer := &b.calls.Calls[i], &b.answers[i]; b.fits && call.Pin != "" {
			failed = failed || string(answer.Result) == "null" || answer.Result == nil && !call.FailedExecution(answer)
		}
	}
	if failed {
		b.chain.PinFailed(now)
		return true
	}
	if a.status() != 200 {
		return false
	}
	b.chain.PinWorked()
	return !b.chain.PinHeld(b.view, a.Asked)
}

// outdatesStored reports whether the response names a block that ends a stored result of the same batch.
func (b *batch) outdatesStored(t *Turn, now int64) (outdated bool) {
	if b.chain == nil || !b.fits || t.answer.status() != 200 {
		return false
	}
	b.observe(t, now)
	newest := b.newestNamed()
	if newest == 0 {
		return false
	}
	if b.dropOutdated() {
		t.Stored.Found = false
		outdated = true
	}
	for i := range b.results {
		r := &b.results[i]
		if b.calls.Calls[i].Asked || r.subject.About == jsonrpc.Constant || r.held != nil || !r.found {
			continue
		}
		stamp := stampOf(&r.meta)
		life := b.chain.Life(now, stamp, r.meta.Stored, false)
		if life.Replaced || life.Ended && newest > stamp.Anchor.Number {
			r.evaluation.Use, outdated = cache.Questioned, true
		}
	}
	return outdated
}

// IsRewritten reports whether the provider got other calls than the caller's.
func (t *Turn) IsRewritten() bool { return t.kind == &t.batch && (t.batch.pinned || t.batch.calls.Own) }
