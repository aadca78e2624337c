package proxy

import (
	"cmp"
	"fmt"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/shared/config"
)

// This file ends a splitBatch: the caller's response, and the record.

// These are the error codes of calls that got no response of the provider.
const (
	internalError   = -32603
	limitExceeded   = -32005 // EIP-1474
	tooManyRequests = 429    // as at Alchemy
)

// partsOutcome is what the record tells of a splitBatch.
type partsOutcome struct {
	cause    outcome.Cause
	unserved config.Units // the price of the calls that got no result for want of quota
}

// respond gives the caller all results, and an error for each call without one.
func (b *splitBatch) respond() {
	x := b.x
	b.record()
	for i := range b.answers {
		if b.answers[i].IsEmpty() {
			b.answers[i].Raw = b.callError(b.failed[i])
		}
	}
	switch {
	case b.head != nil:
		x.reply = b.head.head
	case x.answered:
		x.writeFields(200, cache.DropValidators(cache.RewrittenFields(x.clientFields())), everyField)
	default:
		x.reply.Begin(200)
		x.reply.Add("Content-Type", "application/json")
	}
	x.status = 200
	b.p.respond(x, b.calls.AppendAnswers(nil, b.answers))
}

// respondLike gives the caller the failure of a part, because the provider has served none.
func (b *splitBatch) respondLike(s *part) {
	x := b.x
	x.reply, x.status, x.kind, x.detail = s.head, s.head.Status, s.kind, s.detail
	x.parts = &partsOutcome{cause: s.cause}
	b.p.respond(x, s.response)
}

// record notes why calls were not served, for the log, the metrics and the status.
func (b *splitBatch) record() {
	x := b.x
	x.parts = &partsOutcome{cause: outcome.Served}
	var unserved []int
	for i, s := range b.failed {
		switch answer := &b.answers[i]; {
		case s != nil:
			x.parts.cause = cmp.Or(s.cause, outcome.CauseProviderError)
			x.refusedBy = cmp.Or(s.refusedBy, x.refusedBy)
		case answer.IsEmpty() && b.calls.Calls[i].ID != nil:
			x.parts.cause, x.refusedBy = outcome.CausePlanRate, outcome.Window
		case answer.Result == nil && (answer.Code() == b.limitCode || x.Meter.IsThrottled(answer.Raw)):
			x.parts.cause = outcome.CauseProviderLimit
			continue
		default:
			continue
		}
		unserved = append(unserved, i)
	}
	if x.parts.cause != outcome.Served {
		x.detail = "the batch was sent in parts, and some of its calls got an error in place of a result"
	}
	if unserved != nil && x.Account != nil {
		var m protocol.Meter
		m.Estimate(&x.Account.Tariff, b.priced(unserved))
		x.parts.unserved = m.Price[0]
	}
}

// callError is the response to a call that a part has failed to serve; s is nil if the call was not sent.
func (b *splitBatch) callError(s *part) []byte {
	code, message := b.limitCode, "the call was not sent, because the batch needs more quota than there is within max_wait, or an earlier part of it has failed; send the call again"
	if s != nil && !s.isRefusedForQuota() {
		message = fmt.Sprintf("no usable response for this part of the batch (status %d); send the call by itself for details", s.head.Status)
		if s.head.Status != 429 {
			code = internalError
		}
	}
	return fmt.Appendf(nil, `{"jsonrpc":"2.0","id":null,"error":{"code":%d,"message":%q}}`, code, message)
}
