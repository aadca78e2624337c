package logs

import (
	"fmt"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/breaker"
)

// failureEvery is how often error.log tells of failures of one kind.
const failureEvery = 10 * time.Second

// Throttle thins out what is told of failures: one line per subject (a provider,
// a kind of trouble) and failureEvery, which also says how many were left out.
// Safe for simultaneous use.
type Throttle struct {
	mu   sync.Mutex
	seen map[string]*failureCount
}

type failureCount struct {
	told    int64 // when, in nanoseconds of the node's clock
	skipped int
}

// Count reports whether to tell of a failure at now, and how many before it were
// not told of.
func (f *Throttle) Count(subject string, now int64) (skipped int, tell bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.seen == nil {
		f.seen = make(map[string]*failureCount)
	}
	c := f.seen[subject]
	if c == nil {
		c = &failureCount{told: now - int64(failureEvery)}
		f.seen[subject] = c
	}
	if now-c.told < int64(failureEvery) {
		c.skipped++
		return 0, false
	}
	skipped = c.skipped
	c.told, c.skipped = now, 0
	return skipped, true
}

// UpstreamFailed says why a provider does not answer; a status of its own is in
// the access log.
func (l *Logs) UpstreamFailed(provider string, outcome outcome.AttemptOutcome, err error, requestID, traceID []byte) {
	if skipped, tell := l.failures.Count(provider, l.options.Clock()); tell {
		log := l.Logger.With("provider", provider, "outcome", outcome.String(), "error", err.Error(), "similar_before", skipped,
			"request_id", string(requestID), "trace_id", string(traceID))
		if upstream.IsShortage(err) {
			log.Warn("cannot connect to upstreams for lack of file descriptors, memory or local ports; raise the limit of open files (ulimit -n)")
			return
		}
		log.Warn("upstream attempt failed")
	}
}

// Troubled tells of what goes wrong with the coordination.
func (l *Logs) Troubled(what string, err error) {
	if skipped, tell := l.failures.Count("nats: "+what, l.options.Clock()); tell {
		l.Logger.Warn(what, "error", err.Error(), "similar_before", skipped) //nolint:sloglint // one of the constants in package bus
	}
}

// BreakerChanged logs the new state of a circuit breaker.
func (l *Logs) BreakerChanged(provider string, t breaker.Transition) {
	l.Logger.Warn("circuit breaker changed", "provider", provider, "from", t.From.String(), "to", t.To.String(), "failures", t.Failures)
}

// Panicked logs a bug that has ended a request.
func (l *Logs) Panicked(requestID, traceID string, value any, stack []byte) {
	l.Logger.Error("request failed because of a bug in the proxy; please report it with this line",
		"request_id", requestID, "trace_id", traceID, "panic", fmt.Sprint(value), "stack", string(stack))
}
