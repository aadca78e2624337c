package metering

import (
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Fault says why a read got no result, if another account might have one.
type Fault uint8

// These are the faults.
const (
	NoFault       Fault = iota // There is a result, or an error of the request itself, such as a revert.
	PlanFault                  // The account's plan lacks the feature.
	AccountFault               // The account is throttled or spent, or its key is refused.
	UpstreamFault              // The upstream has failed, so its other accounts would fail too.
)

// Fault judges the response as a whole.
func (m *Meter) Fault() Fault {
	status := m.response.Status
	switch {
	case m.Means != signal.None:
		return faultOf(m.Means)
	case outcome.IsAccountFault(status):
		return AccountFault
	case outcome.StatusOf(status).Retry:
		return UpstreamFault
	}
	return NoFault
}

// FaultOfCall judges the response to one call of a batch by the signals.
func (m *Meter) FaultOfCall(response []byte) Fault {
	if m.Means == signal.None || m.tariff.Signals == nil {
		return NoFault
	}
	return faultOf(m.meaningOfCall(response))
}

func faultOf(means signal.Meaning) Fault {
	switch {
	case means == signal.NotInPlan:
		return PlanFault
	case means.Refused():
		return AccountFault
	case means == signal.Failure:
		return UpstreamFault
	}
	return NoFault
}

// IsPartial reports whether signals are about only some calls of a batch.
func (m *Meter) IsPartial() bool { return m.Part && m.Means != signal.None }
