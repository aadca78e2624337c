package breaker

import (
	"time"

	"apiproxy.internal/shared/wire"
)

// evaluate makes the change of state that is due at now. What a node tells of another
// generation says nothing of this one.
func (m *Machine) evaluate(now time.Time) Effect {
	switch m.state {
	case wire.BreakerClosed:
		if len(m.missing) > 0 && now.Before(m.evaluateAt) {
			break
		}
		t := m.tally
		t.failures += m.targets.RouteCorrection()
		if (wire.BreakerTally{Failures: t.failures, Attempted: t.attempted, Failing: t.failing}).Opens(m.config.FailureThreshold) {
			m.failures = t.failures
			return m.enter(now, wire.BreakerOpen, wire.CauseFailures)
		}
	case wire.BreakerOpen:
		switch {
		case m.forced == nil && m.tally.closed > 0:
			return m.enter(now, wire.BreakerClosed, wire.CauseClosedAlone)
		case m.retryAt.IsZero() || now.Before(m.retryAt):
		case m.forced != nil:
			return m.release(now, wire.CauseHoldEnded, "", "")
		default:
			return m.enter(now, wire.BreakerHalfOpen, wire.CauseTimeout)
		}
	case wire.BreakerHalfOpen:
		switch {
		case m.tally.closed > 0:
			return m.enter(now, wire.BreakerClosed, wire.CauseClosedAlone)
		case m.tally.bad > 0:
			m.failures += m.tally.bad
			return m.enter(now, wire.BreakerOpen, wire.CauseProbeFailed)
		case m.tally.ok >= m.config.SuccessThreshold:
			return m.enter(now, wire.BreakerClosed, wire.CauseProbesOK)
		}
	}
	return Effect{}
}

// adopt learns from a node what the bucket has lost, and how much of a pause is left.
// The entry is written again as it was: who has applied it skips it.
func (m *Machine) adopt(now time.Time, e wire.Evidence) (eff Effect) {
	if e.Compare(m.gen) > 0 && e.Epoch < m.epoch {
		from := m.state
		m.inherit(now, e.Generation, e.State)
		m.shorten(now, e)
		if from != m.state {
			eff.Event = &Event{From: from, To: m.state}
		}
		entry := m.Entry(now)
		eff.Write = &entry
	}
	m.shorten(now, e)
	return eff
}

// shorten ends an inherited pause when the node would have ended it.
func (m *Machine) shorten(now time.Time, e wire.Evidence) {
	if !m.inherits || m.forced != nil || e.Generation != m.gen {
		return
	}
	if left := m.retryAt.Sub(now); left.Milliseconds() > e.RetryMS {
		m.retryAt = now.Add(time.Duration(max(e.RetryMS, 0)) * time.Millisecond)
	}
}

// enter is the only change of state.
func (m *Machine) enter(now time.Time, state, cause string) Effect {
	event := &Event{From: m.state, To: state, Cause: cause, Failures: m.failures}
	m.gen = wire.Generation{Epoch: m.epoch, Gen: m.gen.Gen + 1}
	m.recount()
	m.state, m.since, m.forced, m.inherits = state, now, nil, false
	m.retryAt = time.Time{}
	switch state {
	case wire.BreakerClosed:
		m.failures, m.openedAt = 0, time.Time{}
		m.reopenings = 0
	case wire.BreakerOpen:
		if cause == wire.CauseProbeFailed {
			m.reopenings++
		}
		m.openedAt, m.retryAt = now, now.Add(m.pause())
	}
	entry := m.Entry(now)
	entry.Cause = cause
	return Effect{Write: &entry, Event: event}
}
