package proxy

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/shared/config"
)

// settle makes the attempt cost that much in the end.
func (b *bill) settle(now int64, due price.Prices) {
	for i := range b.taken {
		b.taken[i].Settle(now, int64(due[i]))
	}
	b.open, b.taken = false, [config.MaxWindows]lease.Charge{}
}

// settleWindows ends the charge of an attempt. Nothing is due if nothing was sent, or only
// a part of the body that is the question.
func (x *exchange) settleWindows(sent bool, now int64) {
	b := &x.bill
	if !b.open {
		return
	}
	due := b.price
	switch {
	case !sent, x.failedBody != nil && x.paysForCalls():
		due = price.Prices{}
	case x.answered:
		due = x.due()
	}
	b.settle(now, due)
	x.endTrials(sent, &due)
	b.charged += due[0]
	x.account.Units.Charge(int64(due[0]), int64(b.price[0]-due[0]))
	x.account.Tally.Charge(&b.parts, due[0])
}

// due is what the provider takes, now that it has answered.
func (x *exchange) due() price.Prices {
	terms, status := x.account.Terms, x.response.Status
	actual, named := terms.Actual(x.bill.price, x.response.Fields)
	if named || status != 200 || !x.readsCodes() || x.mustStream() {
		return terms.Due(actual, status)
	}
	return x.dueByCode(x.ctx.Response.Body())
}

// readsCodes reports whether it depends on the answers to JSON-RPC calls what they cost.
func (x *exchange) readsCodes() bool {
	return x.bill.open && x.paysForCalls() && !x.account.Terms.AnyAnswer()
}

var errorName = []byte(`"error"`)

// dueByCode is what the calls cost whose answers came with status 200: each has a code of
// its own. A batch that cannot be taken apart costs all of it.
func (x *exchange) dueByCode(answer []byte) price.Prices {
	terms := x.account.Terms
	if !bytes.Contains(answer, errorName) {
		return terms.Due(x.bill.price, 200)
	}
	var batch jsonrpc.Batch
	if !x.bill.calls.IsBatch() || batch.Parse(x.body) != nil {
		return terms.Due(x.bill.price, jsonrpc.Code(answer))
	}
	for i := range batch.Calls {
		batch.Calls[i].Asked = true
	}
	answers := make([]jsonrpc.Answer, len(batch.Calls))
	if refused, err := batch.ParseAnswer(answer, answers); refused || err != nil {
		return terms.Due(x.bill.price, jsonrpc.Code(answer))
	}
	due := terms.Due(x.account.Prices.BatchExtra(), 200)
	for i := range batch.Calls {
		cost, _ := x.bill.pricing.Call(batch.Calls[i].Method)
		due = due.Plus(terms.Due(cost, answers[i].Code()))
	}
	return due
}

// inspects is how many bytes of the answer must be held in memory at most, because
// somebody reads it; 0 = none.
func (x *exchange) inspects() int {
	most := x.turn.Inspects(&x.response)
	if most >= maxBatchAnswer {
		return most
	}
	reads := x.readsCodes() && !cache.IsEventStream(x.response.Fields) && !cache.Encoded(x.response.Fields)
	switch {
	case reads && x.bill.calls.IsBatch():
		return maxBatchAnswer
	case reads, x.looksForMeaning():
		return max(most, maxBuffered) // longer than any error
	}
	return most
}

// maxBatchAnswer is how much is held of a batch's answer, in bytes.
const maxBatchAnswer = 8 << 20

// saved is the price of what the provider did not have to be asked, in the longest window.
func (x *exchange) saved() config.Units {
	step, asked := x.turn.Status.Step, config.Units(0)
	switch {
	case x.attempts == 0 && (step.FromStore() || step == decision.Merged):
	case x.attempts > 0 && x.plan.BodyIsQuestion(x.method) && x.turn.Status.Why == decision.Partial:
		asked = x.bill.price[0]
	default:
		return 0
	}
	x.body = x.bodyBuf // the client's own
	x.findPrice()
	return x.bill.price[0] - asked
}
