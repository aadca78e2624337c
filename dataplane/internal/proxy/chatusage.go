package proxy

import (
	"apiproxy.internal/dataplane/internal/codec/chatstream"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// settleAddedUsage follows a chat stream to which the node has added include_usage. A compatible server may not
// know that option, so a rejected request is sent again as the caller wrote it. It returns true if it has done that.
//
// Once a server has taken the option, an error has to name it: a gateway may have one strict model, and
// ordinary errors must not cost two requests.
func (p *Proxy) settleAddedUsage(x *exchange) bool {
	a := x.up.Last
	if !a.Answered || a.Meter.Means != signal.None {
		return false
	}
	status := a.Stream.Head.Status
	if status == 200 {
		a.Server.TakesUsageOption.Store(true)
	}
	if status != 400 && status != 422 {
		return false
	}
	if a.Server.TakesUsageOption.Load() && !chatstream.NamesOption(a.PlainBody(inbound.MaxBuffered)) {
		return false
	}
	x.in.UndoAskForUsage()
	if x.in.CheckBodyRules() != nil { // Without its usage, the stream could escape a budget.
		return false
	}
	x.up.CloseLast()
	p.sendAgain(x)
	return true
}
