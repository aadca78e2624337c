package attempt

import (
	"apiproxy.internal/dataplane/internal/codec/chatstream"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// MayRejectAddedUsage reports whether a compatible server may have refused a chat stream for the option that the
// node has added. It has then executed nothing. Once a server has taken the option, an error has to name it: a
// gateway may have one strict model, and ordinary errors must not cost two requests.
func (a *Attempt) MayRejectAddedUsage() bool {
	if !a.in.HasAddedUsage() || !a.Answered || a.Meter.Means != signal.None {
		return false
	}
	switch a.Stream.Head.Status {
	case 200:
		a.Server.TakesUsageOption.Store(true)
	case 400, 422:
		return !a.Server.TakesUsageOption.Load() || chatstream.NamesOption(a.PlainBody(inbound.MaxBuffered))
	}
	return false
}
