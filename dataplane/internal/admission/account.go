package admission

import (
	"fmt"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/admission/tally"
	"apiproxy.internal/dataplane/internal/chain/filter"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// Account is a contract with a provider. Requests use its quota, at the prices of its plan. Its Closures
// suspend it, or one of its windows, for a time.
type Account struct {
	// Name is unique among the provider's accounts.
	Name   string
	Server *upstream.Server
	// Home identifies the account in the JSON-RPC filters that are created through it.
	Home filter.Home
	// Keys are in the order in which they are used.
	Keys []*Key
	// Windows has the longest window first, in the same order as price.Prices.
	Windows []*Window
	metering.Tariff
	// Pushed prices the messages that the provider pushes on a WebSocket. It is nil if they are free.
	Pushed *metering.Pushed
	Units  *metrics.Units
	Tally  *tally.Tally
	// Usage is the probe that requests the account's usage from the provider. It is nil if the plan has
	// none.
	Usage *Usage
	// Pause is closed while an operator has paused the account.
	Pause *closure.Closure
}

// Window is a limit of an account or a budget, in units over a time. Its Part (from Quota) is this node's
// share. If the provider states a lower limit than the configured one, Limit is lowered by Capped.
type Window struct {
	config.Window
	Quota
	// Closure is closed while the provider says that the window is spent. It is nil for a budget.
	Closure *closure.Closure
	// Statement has the limit that the provider has stated. It closes nothing, and is a Closure only to be
	// shared and stored like one. It is nil for a budget.
	Statement *closure.Closure
	// Reassigned is true once a later configuration has given Part to another account.
	Reassigned *atomic.Bool
	PolicyName string
	// Closed is the message for a caller while the provider has closed the window. TooExpensive
	// is the message for a request that costs more than the window can ever pay.
	Closed, TooExpensive string
}

// Blocks returns for how long the provider has closed the window to a request of that cost. It returns 0
// if the window is open, or if the request could be the trial that tests whether the provider still
// refuses. A free request cannot be the trial, because it proves nothing about the quota.
//
// Blocks also reopens a spent window if a new period has begun since the provider closed it. It leaves a closure
// that ends within quota.FirstTrial to expire by itself.
func (w *Window) Blocks(now int64, cost config.Units) int64 {
	left := w.Closure.Left(now)
	if left >= int64(quota.FirstTrial) && w.Part.ResetSince(w.Closure.SpentAt()) {
		w.Closure.Reopen(now)
	}
	if left == 0 || (cost > 0 && w.Closure.Admits(now)) {
		return 0
	}
	return w.Closure.Left(now)
}

// ResumeAdvice is appended to refusals if the provider states a lower limit than the configured one.
const ResumeAdvice = "; a plan upgrade is detected within minutes, or at once after apiproxy accounts resume"

// Refusal is the message for a caller whose request the window cannot pay. left is in whole units.
func (w *Window) Refusal(cost config.Units, left int64, resets time.Time) string {
	if w.Kind != config.Period {
		return w.Exhausted
	}
	when := resets.UTC().Round(time.Second).Format("on 2 January at 15:04 UTC")
	if higher := w.higherLimit(); higher > 0 {
		when += fmt.Sprintf("; the provider states a limit of %s, and apiproxy accounts says how to adopt it", higher)
	}
	if w.Capped > 0 {
		when += ResumeAdvice
	}
	// A cost of 1, a thousandth of a unit, stands for a price that only the response states.
	if cost <= 1 {
		return fmt.Sprintf("%s: %d left, resets %s", w.Exhausted, left, when)
	}
	if w.Estimated {
		return fmt.Sprintf("%s: the request may cost %s, %d left, resets %s", w.Exhausted, cost, left, when)
	}
	return fmt.Sprintf("%s: the request costs %s, %d left, resets %s", w.Exhausted, cost, left, when)
}

// CloseFor closes the window because of the response to a request that was sent at begin. It stays
// closed for wait or, if that is 0, until its boundary, or for a second if it has none. No trial is
// sent within retryAfter.
func (w *Window) CloseFor(wait, retryAfter time.Duration, begin, now int64, reason string) {
	left := int64(wait)
	if left == 0 {
		left = w.Part.Left(now, begin)
	}
	if left == 0 {
		left = int64(time.Second)
	}
	w.Closure.CloseStated(now, now+left, retryAfter, reason)
}

// closeBy closes the window for the time that a matching signal specifies. date is the provider's time.
func (w *Window) closeBy(s *signal.Signal, a *signal.Answer, date time.Time, begin, now int64) {
	wait, stated := s.Wait(a, date), s.Stated(a, date)
	if s.Guesses(a, date) {
		w.Closure.CloseGuessed(now, now+int64(wait), stated, s.Means.String())
		return
	}
	w.CloseFor(wait, stated, begin, now, s.Means.String())
}

// believe records a limit that the provider has stated. It reports whether the window already uses that limit, or
// the configured one if that is lower; only then may the response's counters be applied. A lowered limit must also
// be known to the leader (settled). Window.used adds the gap between the two limits to the usage, and a leader that
// does not know the gap would count it as spent.
func (w *Window) believe(now int64, limit config.Units, source, secretID string) (inForce bool) {
	if limit < config.Unit {
		return true
	}
	limit = limit / config.Unit * config.Unit
	settled := w.Statement.State(now, closure.Statement{Limit: int64(limit), Configured: int64(w.Configured()), SecretID: secretID}, source)
	return w.Limit == min(limit, w.Configured()) && (settled || w.Capped == 0)
}

// used converts the provider's remaining units to used ones. The result includes the gap between a lower
// stated limit and the configured one, because the leader subtracts that gap (Capped) from every reported
// usage. limit is 0 or less if the provider states none.
func (w *Window) used(limit, remaining config.Units) int64 {
	return int64(max(max(limit, w.Configured())-remaining, 0))
}

// higherLimit returns the provider's stated limit if it is above the configured one, and otherwise 0.
func (w *Window) higherLimit() config.Units {
	if w.Statement == nil {
		return 0
	}
	if s := w.Statement.Stated(); s.Configured == int64(w.Limit) && s.Limit > s.Configured {
		return config.Units(s.Limit)
	}
	return 0
}
