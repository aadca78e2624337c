package attempt

import (
	"apiproxy.internal/dataplane/internal/codec/chatstream"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// RejectsAddedUsage reports whether a compatible server does not know the option that the node has added to
// a chat stream. It has then executed nothing.
func (a *Attempt) RejectsAddedUsage() bool {
	if !a.in.HasAddedUsage() || !a.Answered {
		return false
	}
	status := a.Stream.Head.Status
	return (status == 400 || status == 422) && chatstream.NamesOption(a.PlainBody(inbound.MaxBuffered))
}
