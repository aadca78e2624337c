package dispatch

import (
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// ExpiredTimeout names the setting that has ended the last attempt, or is empty if none has.
func (x *Dispatcher) ExpiredTimeout() string {
	switch {
	case x.Result.Outcome != outcome.AttemptTimeout:
		return ""
	case !x.hasTime(0):
		return "timeout.total"
	case x.Result.Phase == retry.PhaseConnect:
		return "timeout.connect"
	case x.Result.Phase == retry.PhaseSend:
		return "timeout.send"
	case time.Duration(x.env.Clock()-x.Began) < x.in.Plan.Timeouts.Read:
		return "" // The node has given up early on an unresponsive upstream.
	case x.hasTraceTimeout():
		return "trace_timeout"
	}
	return "timeout.read"
}
