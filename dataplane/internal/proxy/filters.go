package proxy

import (
	"slices"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/protocol/filter"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
)

// maxEdited bounds a response in which filter ids are tagged, in bytes.
const maxEdited = 8 << 20

const filterUnavailable = "the accounts at the upstream that created the filter are paused or have no usable key; wait, or create the filter again"

// routeFilters keeps calls that use a filter with the upstream that made it. It returns false if
// it has served a batch that needs several.
func (p *Proxy) routeFilters(x *exchange) bool {
	if x.plan.Accounts == nil || x.request.Streamed || !filter.MayOccur(x.request.Body) {
		return true
	}
	var b jsonrpc.Batch
	if b.Parse(x.request.Body) != nil {
		return true
	}
	var homes []filter.Home
	for i := range b.Calls {
		x.tags = x.tags || (len(x.plan.Accounts) > 1 && filter.Creates(&b.Calls[i]))
		if h, ok := filter.HomeOf(&b.Calls[i]); ok && x.plan.Serves(h) && !slices.Contains(homes, h) {
			homes = append(homes, h)
		}
	}
	x.turn.Memory.Needed = x.tags || len(homes) > 1
	if len(homes) > 1 && x.mode == forCaller {
		p.serveByHome(x, &b, homes)
		return false
	}
	if homes != nil {
		x.ticket.Pin(&x.plan.Provider, homes[0])
		x.bodyBuf = filter.Untag(x.request.Body, b.Calls, x.plan.Serves)
		x.setBody(x.bodyBuf)
	}
	return true
}

// serveByHome serves a batch that uses filters of several homes as one request for each. Other calls
// go with the first. A part that fails becomes an error for each of its calls: a poll consumes its
// changes, so the results of the other parts must reach the caller.
func (p *Proxy) serveByHome(x *exchange, calls *jsonrpc.Batch, homes []filter.Home) {
	b := p.splitBatch(x, calls, nil)
	b.limitCode = limitExceeded
	places := make([][]int, len(homes))
	for i := range calls.Calls {
		h, _ := filter.HomeOf(&calls.Calls[i])
		home := max(slices.Index(homes, h), 0)
		places[home] = append(places[home], i)
	}
	for _, ofHome := range places {
		b.send(ofHome, x.maxWait())
	}
	b.respond()
}

// tagFilters adds the account's home to the ids of the filters that it has made.
func (x *exchange) tagFilters() {
	if !x.tags || !x.answered {
		return
	}
	if body := filter.Tag(x.request.Body, x.plainBody(maxEdited), x.Account.Home); body != nil {
		head := &x.stream.Head
		x.stream.Held, head.Length = body, int64(len(body))
		head.Fields = cache.RewrittenFields(head.Fields)
	}
}
