// Package decision says how far a node falls back before it refuses, and in which
// words every step is told: fresh response, merged request, stale response that is
// asked about meanwhile, stored response because the breaker is open, because the
// provider failed, because its quota is short, refusal. Pure: functions of plain values.
package decision

import (
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Step is what a request is answered with.
type Step uint8

// The steps. Forward is the zero value: the provider is asked.
const (
	Forward         Step = iota
	Fresh                // a fresh response
	Merged               // the answer to another request that asked the same
	Accepted             // a stale response, which the caller allowed
	Paced                // a stale response, so that the quota lasts
	Refreshing           // a stale response, while the provider is asked in the background
	BreakerFallback      // a stored response, because the breaker lets nobody through
	FailureFallback      // a stored response, because the provider failed
	QuotaFallback        // a stored response, because the provider's quota is short
	Refuse               // none of them
	Steps                // how many there are
)

var degradedWords = [Steps]string{BreakerFallback: "circuit_breaker", FailureFallback: "upstream_error", QuotaFallback: "quota"}

// Degraded is the word of logs and labels for why a stored response stands in for an
// answer; empty if it does not. X-Degraded: cache goes with every such step.
func (s Step) Degraded() string { return degradedWords[s] }

// FromStore reports whether a stored response is the answer.
func (s Step) FromStore() bool {
	return s == Fresh || s >= Accepted && s <= QuotaFallback
}

// Situation is what is known when a request arrives.
type Situation struct {
	Found        bool
	Stored       cache.Evaluation // of the stored response
	Breaker      outcome.BreakerState
	OnlyIfCached bool // RFC 9111 §5.2.1.7
}

// Arrive decides before anything is asked of the provider or its limits.
//
// Half-open the provider must be tried by somebody, or cached traffic would keep
// the breaker from ever closing: the request goes on as if there were no stored response,
// and Fall finds one if it gets no permit.
func Arrive(s Situation) Step {
	step := Forward
	if s.Found {
		step = fromStore(s)
	}
	if step == Forward && s.OnlyIfCached {
		return Refuse
	}
	return step
}

func fromStore(s Situation) Step {
	switch {
	case s.Breaker == outcome.Open && s.Stored.Fallback:
		return BreakerFallback
	case s.Breaker == outcome.Open, s.Breaker == outcome.HalfOpen && !s.OnlyIfCached:
		return Forward
	}
	switch s.Stored.Use {
	case cache.Fresh:
		return Fresh
	case cache.Acceptable:
		return Accepted
	case cache.Paced:
		return Paced
	case cache.Stretched:
		return QuotaFallback
	case cache.Refreshable:
		return Refreshing
	}
	return Forward
}

// Cause is why a request that was to be forwarded got no usable answer.
type Cause uint8

// The causes.
const (
	NoPermit Cause = iota // the breaker is open, or half-open with all probes under way
	Failed                // see Failure
	NoQuota               // the provider's limit refused
)

// Fall decides what is left then. serveWhenLimited is
// proxy.serve_stale_when_limited; it matters for NoQuota only, and not for a stored response
// that needed no question: the provider was asked because its breaker is half-open.
func Fall(found bool, j cache.Evaluation, c Cause, serveWhenLimited bool) Step {
	switch {
	case !found || !j.Fallback:
		return Refuse
	case c == NoPermit:
		return BreakerFallback
	case c == Failed:
		return FailureFallback
	case serveWhenLimited, j.Use != cache.Questioned:
		return QuotaFallback
	}
	return Refuse
}

// Failure reports whether the provider failed so that a stored response is better than what
// came: no answer at all, or a status that says so after the last attempt.
func Failure(answered bool, status int) bool {
	return !answered || outcome.StatusOf(status).Failure
}
