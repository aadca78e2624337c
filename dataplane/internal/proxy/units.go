package proxy

import (
	"time"

	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
)

// bill is what a request costs the provider's account, in units. It stays empty where the
// provider has no plan. An attempt is charged before it is made, and settled by what came
// of it.
type bill struct {
	priced  bool
	pricing price.Request // has the prices of JSON-RPC calls
	calls   jsonrpc.Names // that the provider is sent
	price   price.Prices  // of what the provider is sent
	parts   price.Parts   // and the rules that it is by

	open   bool // taken is for an attempt that is not settled yet
	taken  [config.MaxWindows]lease.Charge
	trials trials
	sentAt int64

	refused accountRefusal
	charged config.Units // by all attempts, in the longest window
}

// accountRefusal is why no account has taken an attempt. The zero value is no refusal.
type accountRefusal struct {
	idle    bool             // none is in use: they are paused, or have no key
	window  *snapshot.Window // else the one that opens first
	tooDear bool             // it can never pay for the request
	ended   bool             // the node hears no leader
	closed  bool             // by the provider's word
	cost    config.Units     // in that window
	tight   tight            // with the time until it opens
}

// opensAfter is how long to wait until the window opens, if that is known.
func (r *accountRefusal) opensAfter() (time.Duration, bool) {
	return time.Duration(r.tight.tightest.RetryAfter), r.window != nil && !r.tooDear && !r.ended
}

// opensLaterThan reports whether a request should rather wait for the breaker of a server.
func (r *accountRefusal) opensLaterThan(s *snapshot.Server, now int64) bool {
	wait, known := r.opensAfter()
	probes := s.Breaker.Stats(now).RetryAt
	return !known || probes != 0 && probes < now+int64(wait)
}

// clear makes the bill that of another request.
func (b *bill) clear() {
	if b.priced {
		b.calls.Reset()
		calls := b.calls
		*b = bill{}
		b.calls = calls
	}
}

// findPrice asks the plan what the provider takes for the request as it is sent.
func (x *exchange) findPrice() {
	b, prices := &x.bill, x.account.Prices
	b.priced = true
	path := x.rest
	if len(path) == 0 {
		path = rootPath
	}
	b.pricing, b.parts = prices.Request(x.token, path, x.query, x.fields), price.Parts{}
	if !x.paysForCalls() {
		b.price = b.part(b.pricing.Price())
		return
	}
	if !x.account.Terms.AnyAnswer() {
		x.turn.AskPlain()
	}
	b.calls.Reset()
	b.price = b.priceCalls(x.body)
	switch {
	case !b.calls.Found() && x.bodyStream == nil:
		b.price = b.part(b.pricing.Call(nil)) // it is something to the provider, too
	case b.calls.IsBatch():
		b.price = b.price.Plus(prices.BatchExtra())
	}
}

var rootPath = []byte{'/'}

// priceCalls is the price of the calls in a piece of the body.
func (b *bill) priceCalls(piece []byte) (sum price.Prices) {
	for method, rest, found := b.calls.Next(piece); found; method, rest, found = b.calls.Next(rest) {
		sum = sum.Plus(b.part(b.pricing.Call(method)))
	}
	return sum
}

// part notes which rule a price is by.
func (b *bill) part(p price.Prices, rule int) price.Prices {
	b.parts.Add(p[0], rule)
	return p
}

// paysForCalls reports whether the price of the request depends on its body.
func (x *exchange) paysForCalls() bool {
	return x.account != nil && x.plan.BodyIsQuestion(x.method)
}

// isCoded reports whether the body is compressed: nobody sees how many calls are in it.
func (x *exchange) isCoded() bool {
	coding, coded := http1.Get(x.fields, "content-encoding")
	return coded && !http1.EqualFold(coding, "identity")
}

// payForMore charges the calls in the next piece of a streamed body, before the provider
// gets it. Until the body is complete it is no question, and may be broken off.
func (p *Proxy) payForMore(x *exchange, piece []byte) bool {
	if !x.paysForCalls() {
		return true
	}
	more := x.bill.priceCalls(piece)
	if more == (price.Prices{}) {
		return true
	}
	now := p.Clock()
	x.bill.settle(now, price.Prices{}) // and all of it anew, or none
	x.bill.refused = accountRefusal{}
	x.bill.price = x.bill.price.Plus(more)
	return p.takeWindows(x, now)
}

// refuse remembers which window refuses, if it opens sooner than those of other accounts.
func (b *bill) refuse(r accountRefusal) {
	if was := &b.refused; was.window == nil || was.tooDear || !r.tooDear && r.tight.tightest.RetryAfter < was.tight.tightest.RetryAfter {
		*was = r
	}
}

// giveBack returns what the windows before the one that refuses have given.
func (b *bill) giveBack(now int64) bool {
	b.settle(now, price.Prices{})
	return false
}

// takeWindows charges an attempt to all windows of the account, or to none.
func (p *Proxy) takeWindows(x *exchange, now int64) (ok bool) {
	b := &x.bill
	if !b.priced { // a refresh comes without having been looked at
		x.findPrice()
	}
	for i := range x.account.Windows {
		ask, ok := p.takeWindow(x, i, now)
		if ask != nil {
			return p.awaitWindows(x, i, ask, now)
		}
		if !ok {
			return b.giveBack(now)
		}
	}
	b.open = true
	return true
}

// deposit is what an attempt takes from a window in advance. One whose cost only the response
// tells takes the least amount, so that it stops when the window is spent.
func (x *exchange) deposit(window int) int64 {
	if x.bill.price[window] == 0 && x.account.Terms.HasActual(window) {
		return 1
	}
	return int64(x.bill.price[window])
}

// takeWindow charges an attempt to one window. With an ask it may have it in a moment.
func (p *Proxy) takeWindow(x *exchange, i int, now int64) (ask *lease.Ask, ok bool) {
	b, w := &x.bill, x.account.Windows[i]
	cost := x.deposit(i)
	switch left := w.Blocks(now, config.Units(cost)); {
	case left > 0 && b.trials[i] == nil:
		x.refuseClosed(w, left)
		return nil, false
	case b.price[i] > w.Most:
		b.refuse(accountRefusal{window: w, tooDear: true})
		return nil, false
	case cost == 0:
		return nil, true
	}
	charge, d := w.Part.Take(now, cost)
	switch {
	case d.OK:
	case w.Part.IsLocalBucket():
		if later, ok := p.catchUp(x, d, now); ok {
			charge, d = w.Part.Take(later, cost)
		}
	default:
		if ask = w.Part.Ask(p.Clock(), cost, d); ask != nil { // the clock is read again, see catchUp
			return ask, false
		}
	}
	b.taken[i] = charge
	return nil, x.noteWindow(w, d, cost, now)
}

// awaitWindows waits for the window at first and charges the attempt to those behind it, all
// at the same time.
func (p *Proxy) awaitWindows(x *exchange, first int, ask *lease.Ask, now int64) (ok bool) {
	b, windows := &x.bill, x.account.Windows
	var asks [config.MaxWindows]*lease.Ask
	asks[first], ok = ask, true
	for i := first + 1; i < len(windows) && ok; i++ {
		asks[i], ok = p.takeWindow(x, i, now)
		ok = ok || asks[i] != nil
	}
	for i, ask := range asks {
		switch {
		case ask == nil:
			continue
		case ok:
			ok = x.noteWindow(windows[i], p.await(x, ask), x.deposit(i), now)
		default:
			ask.End()
		}
		b.taken[i] = ask.Charge()
	}
	if !ok {
		return b.giveBack(now)
	}
	b.open = true
	return true
}

// noteWindow notes what a window has answered, and reports whether it has paid.
func (x *exchange) noteWindow(w *snapshot.Window, d limit.Decision, cost, now int64) bool {
	x.noteRoom(d, &w.Policy, d.Remaining*int64(config.Unit)/cost)
	if !d.OK {
		x.bill.refuse(accountRefusal{window: w, cost: config.Units(cost), ended: w.Part.Ended(now, cost), tight: x.tight})
	}
	return d.OK
}

// refuseClosed remembers that a window is closed by the provider's word.
func (x *exchange) refuseClosed(w *snapshot.Window, left int64) {
	x.noteRoom(limit.Decision{RetryAfter: left, Reset: left}, &w.Policy, 0)
	x.bill.refuse(accountRefusal{window: w, closed: true, tight: x.tight})
}

// refuseUnpaid answers a request for which the account has no units. uploading says that
// its body is still on its way.
func (p *Proxy) refuseUnpaid(x *exchange, uploading bool) bool {
	by := &x.bill.refused
	switch {
	case by.idle:
		return p.refuseIdle(x)
	case by.tooDear:
		return p.refuse(x, refusal{status: 422, kind: outcome.OverPlan, detail: by.window.TooDear, close: uploading})
	}
	p.returnFairness(x)
	x.refusedBy = outcome.Window
	r := refusalLimit
	r.detail, r.retryAfter, r.policy, r.close = by.window.Exhausted, by.tight.tightest.RetryAfter, by.window.PolicyName, uploading
	switch {
	case by.closed:
		r.detail = by.window.Closure.Explain(by.window.Closed)
	case by.ended:
		r.detail, r.retryAfter = noLease, int64(time.Second)
	default:
		resets := time.Now().Add(time.Duration(by.window.Part.Status(p.Clock()).Left))
		r.detail = by.window.Refusal(by.cost, by.tight.tightest.Remaining, resets)
	}
	return p.refuse(x, r)
}

// refuseIdle answers a request for which no account is in use.
func (p *Proxy) refuseIdle(x *exchange) bool {
	left := x.plan.Paused(p.Clock())
	if left == 0 {
		return p.refuseNoKey(x) // without any key it would not be here
	}
	p.returnFairness(x)
	x.findPrice() // for the record
	x.refusedBy = outcome.Window
	r := refusalLimit
	r.detail, r.retryAfter, r.policy = "the provider's accounts are paused by an operator", left, x.account.Name
	return p.refuse(x, r)
}
