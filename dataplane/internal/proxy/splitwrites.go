package proxy

import (
	"slices"

	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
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

	// ethers takes a transaction for failed unless it gets the block number beside it, and its user may then pay
	// twice. So the writes are sent only if a stored result, or the spare, has served such calls.
	send(func(i int) bool { return b.stage(i) < writes })
	if i := slices.IndexFunc(b.failed, func(s *part) bool { return s != nil }); i >= 0 {
		s := b.failed[i]
		x.out.RespondWithFailedPart(s.head, s.response, s.kind, s.cause, s.detail)
		return true
	}
	isConstant := func(i int) bool { return calls.Calls[i].Subject().About == jsonrpc.Constant }
	send(func(i int) bool { return b.stage(i) == writes || (b.stage(i) == otherReads && isConstant(i)) })
	send(func(i int) bool { return b.stage(i) == otherReads && !isConstant(i) })
	b.respond()
	return true
}
