package quota

import "time"

// A provider's response can suspend a window or key wrongly or for too long. So one real request, a
// trial, checks it from time to time, as in a half-open circuit breaker.
const (
	// FirstTrial is the time until the first trial. Shorter suspensions simply expire.
	FirstTrial = 5 * time.Second
	// MaxTrialInterval is the longest time between two trials.
	MaxTrialInterval = 5 * time.Minute
	// MaxRetryAfter is the longest that a provider's stated wait can delay a trial.
	MaxRetryAfter = time.Hour
)

// TrialInterval is the time until the next trial after that many trials.
func TrialInterval(trials int) time.Duration {
	return min(FirstTrial<<min(trials, 10), MaxTrialInterval)
}
