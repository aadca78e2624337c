package proxy

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// A call that is sent again may name a block that is newer than the results which its batch already has. Either
// those results are read again with it, or the call keeps its error.

// sendMissing sends the calls whose results were throttled or dropped. If one may name a block, all results
// at the head are read with it. Those that the second read fails to serve keep their first result.
func (b *splitBatch) sendMissing(indexes []int, maxWait time.Duration) {
	first := b.beginResend()
	var along []int
	mayBeNewer := func(i int) bool { return b.stage(i) == namesAnyBlock || (first[i].IsEmpty() && b.stage(i) < writes) }
	if slices.ContainsFunc(indexes, mayBeNewer) {
		along = b.indexesOf(func(i int) bool { return b.isNewestState(i) || b.isUnmined(i) })
	}
	for _, i := range along {
		b.responses[i] = jsonrpc.Answer{}
	}
	indexes = slices.Sorted(slices.Values(slices.Concat(indexes, along)))
	b.sendAll(indexes, maxWait)
	for _, i := range along {
		if !b.isServed(i) {
			b.restore(i, first)
		}
	}
	b.withholdNewBlocks(first, indexes)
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
