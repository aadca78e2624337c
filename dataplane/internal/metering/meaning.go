package metering

import (
	"bytes"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Meaning is what the plan says of a response.
type Meaning struct {
	Means   signal.Meaning
	Hint    string // for the caller and the log
	Windows []int  // those that the signal closes
	Part    bool   // only some calls of a batch are meant; the others have their results
	Garbled bool   // the response is not in the API's format: another upstream may have one that is
	// Doubt marks an error that may be an outage, or may concern only this request.
	Doubt Doubt
	// MayHaveExecuted marks the refusal of a batch that does not prove each call to be refused.
	MayHaveExecuted bool
	// EachCallFailed marks a batch whose calls have all got a server error of their own.
	EachCallFailed bool
	// HasRoom marks a Busy that the plan takes for SlowDown, although the response's counters show room.
	HasRoom bool
	// PlanLimited is true if a signal says not_in_plan of the response, or of a call in it. Means
	// cannot tell that, because it has room for only one call of a batch.
	PlanLimited bool
	// RangeTooWide marks a NotInPlan or CallError that the caller can avoid by asking for fewer blocks.
	RangeTooWide bool
}

// Interpret finds the Meaning of the response, and reports each signal that refuses.
func (m *Meter) Interpret(refused func(*signal.Signal, *signal.Answer)) {
	m.matchSignals(refused)
	m.judgePage()
	m.Doubt = m.findDoubt()
}

func (m *Meter) matchSignals(refused func(*signal.Signal, *signal.Answer)) {
	a, signals, q := &m.response, m.tariff.Signals, m.request
	odd := m.isOddForCall(a.Status, a.Fields)
	if !odd && (signals == nil || !signals.Concerns(a.Status)) {
		return
	}
	a.Asked = signal.Asked{Path: q.Path, Query: q.Query, Fields: q.Fields, Body: q.Body}
	if signals != nil && (!q.isBatch() || !m.interpretCalls(refused)) {
		s := signals.Match(a)
		if s == nil && q.Calls {
			s = signals.MatchLoneError(a)
		}
		if s != nil && m.note(s) {
			refused(s, a)
		}
	}
	m.MayHaveExecuted = m.Means.Refused() && q.Calls && m.calls.IsBatch() && !m.refusesEachCall()
	if odd && m.Means == signal.None {
		m.judgeCall(a)
	}
	mayLimitRange := m.Means == signal.NotInPlan || m.Means == signal.CallError
	m.RangeTooWide = mayLimitRange && q.Calls && bytes.Contains(m.errorBody(), []byte("block range"))
}

// errorBody is the response's body without its content coding.
func (m *Meter) errorBody() []byte {
	if coding, coded := http1.Get(m.response.Fields, "content-encoding"); coded {
		return signal.Decode(coding, m.response.Body, maxError)
	}
	return m.response.Body
}

// refusesEachCall reports whether a refusal accounts for all calls of the batch. A throttle with status
// 200 is about single calls, so it does that only by their ids.
func (m *Meter) refusesEachCall() bool {
	body, failed := m.errorBody(), m.response.Status/100 != 2
	var batch jsonrpc.Batch
	if batch.Parse(m.request.Body) != nil {
		return failed
	}
	batch.AskAll()
	answers := make([]jsonrpc.Answer, len(batch.Calls))
	whole, err := batch.ParseAnswer(body, answers)
	switch {
	case slices.ContainsFunc(answers, func(a jsonrpc.Answer) bool { return a.Result != nil }):
		return false
	case whole:
		return failed || m.Means != signal.SlowDown
	}
	return failed || (err == nil && batch.Expected() == len(batch.Calls))
}

// interpretCalls judges each call of a batch. It reports false if the response has none.
func (m *Meter) interpretCalls(refused func(*signal.Signal, *signal.Answer)) bool {
	a, refusals, failures := m.response, 0, 0
	calls := m.tariff.Signals.MatchCalls(&a, func(s *signal.Signal, call *signal.Answer) {
		if m.note(s) {
			refusals++
			refused(s, call)
		}
		if s.Means == signal.Failure {
			failures++
		}
	})
	m.Part = max(refusals, failures) < calls
	m.EachCallFailed = calls > 0 && failures == calls
	return calls > 0
}

// WasThrottled reports whether a limit of the provider has refused the request, or calls of its batch.
func (m *Meter) WasThrottled() bool { return isThrottling(m.Means) }

// IsThrottled is WasThrottled for one call of a batch, given the response to that call.
func (m *Meter) IsThrottled(response []byte) bool {
	return m.WasThrottled() && isThrottling(m.meaningOfCall(response))
}

func (m *Meter) meaningOfCall(response []byte) signal.Meaning {
	if response == nil {
		return signal.None
	}
	call := m.response
	call.Body = response
	if s := m.tariff.Signals.MatchCall(&call); s != nil {
		return s.Means
	}
	return signal.None
}

func isThrottling(m signal.Meaning) bool { return m == signal.SlowDown || m == signal.Spent }

// note reports whether a signal refuses. Of several the first that does counts.
func (m *Meter) note(s *signal.Signal) bool {
	if m.Means == signal.None || (!m.Means.Refused() && s.Means.Refused()) {
		m.Means, m.Hint, m.Windows = s.Means, s.Hint, s.Windows
	}
	m.PlanLimited = m.PlanLimited || s.Means == signal.NotInPlan
	return s.Means.Refused()
}

// Failed reports whether the response is a failure of the provider.
func (m *Meter) Failed() bool {
	if m.Part || m.Means == signal.None {
		return outcome.StatusOf(m.response.Status).Failure
	}
	return m.Means == signal.Failure // whatever the status
}

// RetryAfter is how long the response, received at now, asks to wait; 0 if it does not.
func (m *Meter) RetryAfter(now time.Time) time.Duration {
	return signal.RetryAfter(m.response.Fields, http1.Date(m.response.Fields, now))
}

// isOddForCall reports whether the head of a response to a JSON-RPC call leaves open whether the
// provider has failed.
func (m *Meter) isOddForCall(status int, fields []http1.Field) bool {
	if !m.request.Calls {
		return false
	}
	return status == 500 || (status == 200 && HasPageType(fields))
}

// judgeCall decides that by the body. An error for the call is no outage, whatever its status.
func (m *Meter) judgeCall(a *signal.Answer) {
	switch proper := signal.IsCallError(a); {
	case proper && a.Status == 500:
		m.Means = signal.CallError
	case !proper && (a.Status == 500 || signal.IsMarkup(a)):
		m.Means, m.Garbled = signal.Failure, true
	}
}
