package proxy

import (
	"cmp"
	"fmt"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// A transaction needs no block, but client libraries send it in one batch with reads that do. If only a lagging
// spare is left, the transaction goes there without them.

// sendWritesApart follows a request that no upstream may get as a whole, and of which none has executed a write. It
// reports whether it has responded.
func (p *Proxy) sendWritesApart(x *exchange) bool {
	if !x.up.Chain.SpareLags || x.in.Mode != inbound.ForCaller || x.in.OnlyReads() || x.up.Ticket.IsPinned() {
		return false
	}
	calls := x.in.CallersBatch()
	if calls == nil {
		return false
	}
	b := p.splitBatch(x, calls, nil)
	b.phase, b.replacesResponse = resend, true
	x.up.FailOverTo(x.in.Plan.Accounts)
	send := func(wanted func(i int) bool) { b.sendAll(b.indexesOf(wanted), x.up.Waiter.Left(x.in.MaxWait())) }
	isConstant := func(i int) bool {
		return b.stage(i) == otherReads && calls.Calls[i].Subject().About == jsonrpc.Constant
	}

	// A library may take the transaction for failed without the head or nonce beside it, and its user may then pay
	// twice. So the writes are sent only after those calls have been served.
	isDegraded := b.fillBlockNumbers()
	send(func(i int) bool { return b.stage(i) < writes && b.responses[i].IsEmpty() })
	failure := b.firstFailure()
	if failure == nil {
		send(func(i int) bool { return b.stage(i) == writes || isConstant(i) })
		if b.head == nil {
			failure = b.firstFailure()
		}
	}
	if failure != nil {
		x.out.RespondWithFailedPart(failure.head, failure.response, failure.kind, failure.cause, failure.refusedBy, failure.detail)
		return true
	}
	send(func(i int) bool { return b.stage(i) == otherReads && !isConstant(i) })
	if isDegraded && b.head != nil {
		b.head.head.Add("X-Degraded", "cache")
	}
	b.respond()
	return true
}

// fillBlockNumbers gives the known head to eth_blockNumber, which ethers sends with each transaction. No upstream
// that is left has a newer one. It reports whether there was such a call.
func (b *splitBatch) fillBlockNumbers() (filled bool) {
	if !b.x.up.Chain.IsBehind {
		return false
	}
	result := fmt.Appendf(nil, `"%#x"`, b.x.up.Chain.Network.HighestHead(b.p.Clock()))
	for _, i := range b.indexesOf(func(i int) bool { return string(b.calls.Calls[i].Method) == "eth_blockNumber" }) {
		b.responses[i] = jsonrpc.Answer{Raw: fmt.Appendf(nil, `{"jsonrpc":"2.0","id":null,"result":%s}`, result), Result: result}
		filled = true
	}
	return filled
}

// firstFailure is the first part that has not served a call; nil if there is none.
func (b *splitBatch) firstFailure() *part { return cmp.Or(b.failed...) }
