package breaker

import (
	"time"

	"apiproxy.internal/shared/wire"
)

// Trip holds the breaker open from now on until a date or, if that is zero, until
// Auto or Reset. It replaces an earlier hold.
func (m *Machine) Trip(now time.Time, reason, author string, until time.Time) Effect {
	return m.withPermits(now, m.hold(now, &wire.Hold{State: wire.BreakerOpen, Reason: reason, Author: author, Until: until}))
}

// Reset closes the breaker, whatever its state, and zeroes all counters. From
// then on it is automatic.
func (m *Machine) Reset(now time.Time, reason, author string) Effect {
	held := m.forced
	eff := m.enter(now, wire.BreakerClosed, wire.CauseReset)
	m.resetIn = m.gen
	eff.DropHold = held
	eff.Event.Author, eff.Event.Reason = author, reason
	return m.withPermits(now, eff)
}

// Auto ends a hold: the breaker goes on half-open. Without one it does nothing.
func (m *Machine) Auto(now time.Time, reason, author string) Effect {
	if m.forced == nil {
		return Effect{}
	}
	return m.withPermits(now, m.release(now, wire.CauseAuto, reason, author))
}

func (m *Machine) withPermits(now time.Time, eff Effect) Effect {
	m.expire(now)
	eff.Answer = m.grantPermits(now)
	return eff
}

// hold enters the forced state.
func (m *Machine) hold(now time.Time, h *wire.Hold) Effect {
	eff := m.enter(now, wire.BreakerOpen, wire.CauseTrip)
	m.forced = forcedBy(h)
	m.retryAt = endOf(now, h)
	entry := m.Entry(now)
	entry.Cause = wire.CauseTrip
	eff.Write = &entry
	eff.Event.Author, eff.Event.Reason = h.Author, h.Reason
	return eff
}

func forcedBy(h *wire.Hold) *wire.Forced {
	return &wire.Forced{State: h.State, Reason: h.Reason, Author: h.Author, Until: h.Until}
}

// endOf is when a hold ends, on the clock of now: a date becomes a duration once, so
// that a step of the wall clock moves nothing. Zero = an operator ends it.
func endOf(now time.Time, h *wire.Hold) time.Time {
	if h.Until.IsZero() {
		return time.Time{}
	}
	return now.Add(max(h.Until.Sub(now), 0))
}

func (m *Machine) release(now time.Time, cause, reason, author string) Effect {
	held := m.forced
	eff := m.enter(now, wire.BreakerHalfOpen, cause)
	eff.DropHold = held
	eff.Event.Author, eff.Event.Reason = author, reason
	return eff
}

// restoreHold makes the state what the stored hold says: it is stored before the
// entry is written, and deleted before.
func (m *Machine) restoreHold(now time.Time, h *wire.Hold) Effect {
	switch {
	case h == nil && m.forced == nil:
		return Effect{}
	case h == nil:
		eff := m.release(now, wire.CauseAuto, "", "")
		eff.DropHold = nil
		return eff
	}
	if !h.Until.IsZero() && !h.Until.After(now) {
		return m.expired(now, h)
	}
	if f := m.forced; f != nil && m.state == wire.BreakerOpen &&
		f.Reason == h.Reason && f.Author == h.Author && f.Until.Equal(h.Until) {
		m.inherits, m.retryAt = false, endOf(now, h)
		return Effect{}
	}
	return m.hold(now, h)
}

// expired drops a hold that ran out while nobody led.
func (m *Machine) expired(now time.Time, h *wire.Hold) (eff Effect) {
	if m.forced != nil {
		eff = m.release(now, wire.CauseHoldEnded, "", "")
	}
	eff.DropHold = forcedBy(h)
	return eff
}
