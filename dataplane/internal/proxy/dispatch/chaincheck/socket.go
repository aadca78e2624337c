package chaincheck

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/chain/filter"
	"apiproxy.internal/dataplane/internal/chain/serving"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/proxy/env"
	"apiproxy.internal/dataplane/internal/upstream"
)

// A Route says where a message goes that has come on a WebSocket, which cannot change its upstream.
type Route uint8

// These are the routes.
const (
	Unordered Route = iota // It stays on the socket, and reads nothing.
	OnSocket               // It stays there, and its response has to pass IsFree or Hold.
	AsPost                 // The socket's upstream does not serve, or lacks a block.
	Nowhere                // The same, but it needs the socket, and has waited in vain.
)

// RouteMessage finds the route of a message whose socket leads to s.
func (x *Checker) RouteMessage(s *upstream.Server, await Await) Route {
	x.AvoidWrongChains()
	if x.IsServing(s) && x.in.Plan.IsSpare(s) { // Otherwise only HTTP requests could end its term.
		x.Review()
	}
	reads, needsSocket := classify(x.in.Request.Body)
	switch {
	case x.Network == nil, !reads: // Transactions stay too, because POSTs could overtake each other.
		return Unordered
	case x.IsServing(s) && x.IsReady(s), !x.awaitOrder(await):
		return OnSocket
	case !needsSocket:
		return AsPost
	}
	for name := ""; name != x.Network.Serving(); { // A takeover ends the wait, whatever s has.
		name = x.Network.Serving()
		verdict, _ := x.awaitBlocks(s, name, await)
		if verdict != serving.Ready {
			return Nowhere
		}
	}
	return OnSocket
}

// classify reports whether a message reads the chain, and whether it uses a subscription or filter.
func classify(message []byte) (reads, needsSocket bool) {
	var batch jsonrpc.Batch
	if batch.Parse(message) != nil {
		return true, true
	}
	for i := range batch.Calls {
		call := &batch.Calls[i]
		isSubscription := bytes.Contains(call.Method, []byte("ubscribe")) // also eth_unsubscribe and slotSubscribe
		reads = reads || (!isSubscription && !filter.Creates(call) && !needsNoBlock(call))
		needsSocket = needsSocket || isSubscription || filter.MayOccur(call.Method)
	}
	return reads, needsSocket
}

// awaitOrder waits for the chain's first reports, and returns serving.State.HasOrder.
func (x *Checker) awaitOrder(await Await) (hasOrder bool) {
	for until := x.env.Clock() + catchUpTimeout; ; {
		var isKnown bool
		news := x.prober().with(func(now int64, order *serving.State) { isKnown, hasOrder = order.FindOrder(now), order.HasOrder() })
		if isKnown || !await(news, until) || !env.IsClosed(news) {
			return hasOrder
		}
	}
}

// IsFree reports whether a response on a socket to s needs no Hold.
func (x *Checker) IsFree(s *upstream.Server) (isFree bool) {
	x.Network = x.turn.Chain(x.in.Now)
	x.prober().with(func(now int64, order *serving.State) {
		isFree, _ = order.Release(now, s.Name, nil)
		isFree = isFree || !order.HasOrder()
	})
	return isFree
}
