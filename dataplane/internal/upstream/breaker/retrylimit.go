package breaker

import "time"

const (
	// retriedFailures is how many failures of a route in a row may be retried.
	retriedFailures = 2
	// retriedInAll is that bound for all routes together, so that the cost of retries does not grow with their number.
	retriedInAll = 5
	// togetherWithin is how soon after a retried failure another one counts as simultaneous.
	togetherWithin = int64(500 * time.Millisecond)
)

// RetryBan keeps a failed request from being retried. The zero value allows retries.
type RetryBan struct {
	Applies bool
	// Lifted is closed at the upstream's next success. It is nil unless the request has failed together
	// with a retried one.
	Lifted <-chan struct{}
}

// Holds reports whether the ban applies and has not been lifted.
func (b RetryBan) Holds() bool {
	select {
	case <-b.Lifted:
		return false
	default:
		return b.Applies
	}
}

// retryLimit allows retries only for the first requests that fail after an upstream's last success.
type retryLimit struct {
	failed        int
	togetherUntil int64
	lifted        chan struct{}
}

// add counts the first failure of a request, which is number inRoute among those of its route.
func (l *retryLimit) add(now int64, inRoute int) RetryBan {
	l.failed++
	if inRoute <= retriedFailures && l.failed <= retriedInAll {
		l.togetherUntil = now + togetherWithin
		return RetryBan{}
	}
	if now >= l.togetherUntil {
		return RetryBan{Applies: true}
	}
	if l.lifted == nil {
		l.lifted = make(chan struct{})
	}
	return RetryBan{Applies: true, Lifted: l.lifted}
}

// reset lifts the bans that wait for a success, and counts from zero.
func (l *retryLimit) reset() {
	if l.lifted != nil {
		close(l.lifted)
	}
	l.failed = 0
	l.lifted = nil
}
