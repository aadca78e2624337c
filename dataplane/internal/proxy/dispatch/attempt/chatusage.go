package attempt

import "apiproxy.internal/dataplane/internal/metering/signal"

// MayRejectAddedUsage reports whether a compatible server may have refused a chat stream for the option that the
// node has added. It has then executed nothing.
func (a *Attempt) MayRejectAddedUsage() bool {
	if !a.in.HasAddedUsage() || !a.Answered || a.Meter.Means != signal.None {
		return false
	}
	return a.Stream.Head.Status == 400 || a.Stream.Head.Status == 422
}
