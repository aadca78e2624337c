package chaincheck

import (
	"slices"

	"apiproxy.internal/dataplane/internal/chain/filter"
	"apiproxy.internal/dataplane/internal/chain/serving"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// need reads what the calls demand of an upstream. A body that cannot be read may have any call.
func (x *Checker) need() serving.Need {
	now := x.env.Clock()
	n := serving.Need{Arrived: now, Since: now}
	var batch jsonrpc.Batch
	if x.in.Request.Streamed || batch.Parse(x.in.Request.Body) != nil {
		n.AtHead = true
		return n
	}
	for i := range batch.Calls {
		call := &batch.Calls[i]
		subject := call.Subject()
		if end := call.LogsEnd(); end != 0 {
			subject.About, subject.Number, n.To = jsonrpc.Numbered, end, max(n.To, end)
		}
		switch {
		case subject.About == jsonrpc.Numbered:
			n.Block = max(n.Block, subject.Number)
		case subject.About != jsonrpc.Constant && !needsNoBlock(call):
			n.AtHead = true
		}
		if from, isList := call.FirstBlock(); isList && (!n.HasFrom || from < n.From) {
			n.From, n.HasFrom = from, true
		}
	}
	return n
}

// needsNoBlock reports whether any upstream may get a call, although its response may show a block; see showsBlock.
func needsNoBlock(call *jsonrpc.Call) bool { return call.IsKnownWrite() || filter.Continues(call) }

// showsBlock reports whether a response to such calls has a receipt, a used nonce or the changes of a filter.
// response is nil if it is not in memory.
func (x *Checker) showsBlock(response []byte) bool {
	var batch jsonrpc.Batch
	if batch.Parse(x.in.Request.Body) != nil || !slices.ContainsFunc(batch.Calls, func(c jsonrpc.Call) bool { return needsNoBlock(&c) }) {
		return false
	}
	batch.AskAll()
	answers := make([]jsonrpc.Answer, len(batch.Calls))
	_, _ = batch.ParseAnswer(response, answers) // A call without a response shows nothing.
	for i := range batch.Calls {
		call := &batch.Calls[i]
		if needsNoBlock(call) && (call.Evidence(answers[i].Result) != jsonrpc.Evidence{} || call.HasUsedNonce(&answers[i])) {
			return true
		}
	}
	return response == nil
}
