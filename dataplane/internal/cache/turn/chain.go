package turn

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/protocol/chain"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// following is the part that the block chain takes in a batch.
type following struct {
	chain    *chain.Chain // nil: no call is about a block
	view     chain.View   // before the provider was asked
	lookedAt int64
	pinned   bool // some call was sent with the head's number for "latest"
	unpinned bool // that has failed
}

// follow finds the chain behind the request's target, once. One provider may serve several.
func (b *batch) follow(t *Turn, now int64) {
	b.lookedAt = now
	if b.chain != nil {
		return
	}
	needed := false
	for i := range b.results {
		b.results[i].subject = b.calls.Calls[i].Subject()
		needed = needed || b.results[i].subject.About != jsonrpc.Constant
	}
	if !needed {
		return
	}
	rpc := t.plan.RPC
	t.key = append(cache.AppendResource(t.key[:0], t.plan.Name, t.target), t.plan.Origin...)
	id := sha256.Sum256(t.key)
	b.chain = rpc.Chains.Use(now, binary.LittleEndian.Uint64(id[:]), t.target, chain.Settings{
		Provider: t.plan.Name, LatestTTL: int64(rpc.TTL[jsonrpc.Latest]), CacheTTL: int64(rpc.TTL[jsonrpc.Fixed]), EVM: rpc.EVM,
	})
	b.view = b.chain.View()
}

// flightKey keeps a call for the newest block from waiting for one that was sent before that
// block was known.
func (b *batch) flightKey(t *Turn) []byte {
	if b.results[0].subject.About != jsonrpc.Newest {
		return t.key
	}
	if len(b.flight) == 0 {
		b.flight = binary.LittleEndian.AppendUint64(append(b.flight, t.key...), b.view.Head.Number)
		b.flight = binary.LittleEndian.AppendUint64(b.flight, b.view.Head.Hash)
	}
	return b.flight
}

// judge evaluates a stored result, whose lifetime the chain may cut short.
func (b *batch) judge(t *Turn, r *result, now int64) cache.Evaluation {
	if r.subject.About == jsonrpc.Constant {
		return t.plan.Cache.Evaluate(&r.meta, &t.Directives, now)
	}
	gains := !r.counted && (r.subject.About != jsonrpc.Newest || r.subject.Pinnable)
	life := b.chain.Life(now, stampOf(&r.meta), r.meta.Stored, gains)
	r.counted = true
	m := r.meta
	m.Lifetime = min(m.Lifetime, m.InitialAge+life.Span)
	e := t.plan.Cache.Evaluate(&m, &t.Directives, now)
	if life.Ended {
		e.Use, e.Fallback = cache.Questioned, e.Fallback && !life.Replaced
	}
	return e
}

func stampOf(m *cache.Meta) chain.Stamp {
	s := &m.Stamp
	return chain.Stamp{Kind: chain.Kind(s[0]), Number: s[1], Anchor: wire.Block{Number: s[2], Hash: s[3]}}
}

// adopted learns from a result that another node has stored.
func (b *batch) adopted(head []byte, now int64) {
	if m, _, ok := cache.ParseHead(head); ok && b.chain != nil {
		b.chain.Adopt(now, stampOf(&m), m.Stored)
	}
}

// pin has the calls that read state at "latest" ask for the confirmed head by its number. A caller
// who refuses stored results gets the provider's own "latest".
func (b *batch) pin(t *Turn) {
	b.pinned = false
	if b.chain == nil {
		return
	}
	b.view = b.chain.View()
	may := !b.unpinned && b.lookedAt < b.view.PinUntil && t.Directives.TakesStored()
	for i := range b.results {
		call, r := &b.calls.Calls[i], &b.results[i]
		call.Pin = 0
		if may && call.Asked && r.subject.Pinnable && r.class != jsonrpc.Never {
			call.Pin, b.pinned = b.view.Head.Number, true
		}
	}
}

// reverted is the error code of a call that was executed.
const reverted = 3

// unpin returns the body to send instead if the response does not stand for "latest", as when the
// backend lacks the block; otherwise nil.
func (b *batch) unpin(t *Turn, a Answer) (body []byte) {
	if a.Head == nil || a.Means == Limited || a.status() == 429 {
		return nil
	}
	t.answer = a
	b.read(t)
	failed := !b.fits && (a.status()/100 == 4 || b.refused || a.status() == 200 && !a.Streamed)
	for i := range b.results {
		if answer := &b.answers[i]; b.fits && b.calls.Calls[i].Pin != 0 {
			failed = failed || string(answer.Result) == "null" ||
				answer.Result == nil && answer.Code() != reverted && !bytes.Contains(answer.Raw, []byte("execution reverted"))
		}
	}
	if failed {
		b.chain.PinFailed()
	} else if a.status() != 200 || b.chain.PinHeld(b.view, a.Asked) {
		return nil
	}
	b.unpinned = true
	return b.ask(t)
}

// observe learns the head from the results, before any of them is stored or passed on.
func (b *batch) observe(t *Turn, now int64) {
	for i := range b.results {
		r, call := &b.results[i], &b.calls.Calls[i]
		if r.subject.About != jsonrpc.Constant && call.Asked && b.answers[i].Result != nil {
			r.evidence = call.Evidence(b.answers[i].Result)
			r.doubtful = !b.chain.Observe(now, b.view, t.answer.Upstream, r.subject, r.evidence)
			if r.subject.IsHead && b.view.Head.Number == 0 { // the first head does not end its own batch
				b.view.Head = wire.Block{Number: r.evidence.Number, Hash: r.evidence.Hash}
			}
		}
	}
}

// longest is the most that a result of a class can live; judge decides at each use.
func (r *RPC) longest(class jsonrpc.Class) time.Duration {
	if r.EVM {
		return time.Duration(chain.Forever)
	}
	return r.TTL[class]
}

// stamp makes the head of the entry for the result at place i, from that of its class. It reports
// false if the result must not be stored.
func (b *batch) stamp(t *Turn, i int, m cache.Meta, a *cache.Answer) bool {
	r, ttl := &b.results[i], &t.plan.RPC.TTL
	s, ok := chain.Stamp{Kind: chain.Fixed}, true
	if r.subject.About != jsonrpc.Constant {
		s, ok = b.chain.Stamp(a.Received, b.view, t.answer.Upstream, r.subject, r.evidence, b.calls.Calls[i].Pin != 0)
		m.Stamp = cache.Stamp{uint64(s.Kind), s.Number, s.Anchor.Number, s.Anchor.Hash}
	}
	if !ok || r.doubtful {
		t.Status.Unstored = cache.Overtaken
		return false
	}
	switch s.Kind { // so that the store can forget it
	case chain.Latest:
		m.Lifetime = min(m.Lifetime, m.InitialAge+int64(ttl[jsonrpc.Latest]))
	case chain.Fixed:
		m.Lifetime = min(m.Lifetime, m.InitialAge+int64(ttl[jsonrpc.Fixed]))
	case chain.Pinned:
		m.Lifetime = min(m.Lifetime, m.InitialAge+int64(max(ttl[jsonrpc.Fixed], ttl[jsonrpc.Latest])))
	}
	t.write(&m, a, t.storable())
	return true
}
