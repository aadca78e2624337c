package proxy

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// A call that is sent again may name a block that is newer than the results which its batch already has. Either
// those results are read again with it, or the call keeps its error.

// sendMissing sends the calls whose results were throttled or dropped. The results at the head are read again too:
// at once beside a dropped result, and otherwise only after a new block, because they would take the calls' quota.
// Those that the second read fails to serve keep their first result.
func (b *splitBatch) sendMissing(indexes []int, maxWait time.Duration) {
	first, until := b.beginResend(), b.p.Clock()+int64(maxWait)
	unsent, head := indexes, b.highestBlock(first)
	if !slices.ContainsFunc(indexes, func(i int) bool { return first[i].IsEmpty() && b.stage(i) < writes }) {
		b.sendAll(indexes, maxWait)
		if b.highestBlock(b.responses) <= head {
			return
		}
		unsent = nil
	}
	along := b.indexesOf(func(i int) bool {
		return !slices.Contains(unsent, i) && (b.isNewestState(i) || b.isUnmined(i) || b.mayLackBlock(i, head))
	})
	for _, i := range along {
		b.responses[i] = jsonrpc.Answer{}
	}
	b.sendAll(slices.Sorted(slices.Values(slices.Concat(unsent, along))), time.Duration(max(until-b.p.Clock(), 0)))
	for _, i := range along {
		if !b.isServed(i) {
			b.restore(i, first)
		}
	}
	b.withholdNewBlocks(first, slices.Concat(indexes, along))
}

// mayLackBlock reports whether the call at index i is about a block above head, and has got null or an error.
func (b *splitBatch) mayLackBlock(i int, head uint64) bool {
	s := b.calls.Calls[i].Subject()
	return s.About == jsonrpc.Numbered && s.Number > head && (string(b.responses[i].Result) == "null" || !b.isServed(i))
}

// beginResend returns the responses from before calls are sent again.
func (b *splitBatch) beginResend() (first []jsonrpc.Answer) {
	clear(b.renewed)
	return slices.Clone(b.responses)
}

func (b *splitBatch) restore(i int, first []jsonrpc.Answer) {
	b.responses[i], b.failed[i], b.renewed[i] = first[i], nil, false
}

// withholdNewBlocks restores the first response of each of these calls whose new result names a block that the
// results from before beginResend may lack. One receipt does not count against another that is null.
func (b *splitBatch) withholdNewBlocks(first []jsonrpc.Answer, indexes []int) {
	hasOldState, hasOldNull := false, false
	for i, isRenewed := range b.renewed {
		hasOldState = hasOldState || (!isRenewed && b.isNewestState(i))
		hasOldNull = hasOldNull || (!isRenewed && b.isUnmined(i))
	}
	oldHead := b.highestBlock(first)
	for _, i := range indexes {
		call := &b.calls.Calls[i]
		if (hasOldState || (hasOldNull && !call.ReadsReceipt())) && call.Evidence(b.responses[i].Result).Number > oldHead {
			b.restore(i, first)
		}
	}
}

// isServed reports whether the call at index i has a result or a failed execution. A result from another request
// has only Raw.
func (b *splitBatch) isServed(i int) bool {
	response := &b.responses[i]
	return response.Result != nil || jsonrpc.Result(response.Raw) != nil || b.calls.Calls[i].FailedExecution(response)
}

// isNewestState reports whether the call at index i is a served read of the newest or the pending block.
func (b *splitBatch) isNewestState(i int) bool {
	about := b.calls.Calls[i].Subject().About
	return (about == jsonrpc.Newest || about == jsonrpc.Pending) && !b.isWrite(i) && b.isServed(i)
}
