package quota

import "time"

// A window or key that a provider's response has closed is checked again from time to time by one
// real request, a trial, as in a half-open circuit breaker.
const (
	// FirstTrial is the time until the first trial. Shorter closures simply expire.
	FirstTrial = 5 * time.Second
	// MaxTrialInterval is the longest time between two trials.
	MaxTrialInterval = 5 * time.Minute
	// MaxRetryAfter is how long a wait that the provider states can delay a trial.
	MaxRetryAfter = time.Hour
)

// TrialInterval is the time until the next trial after that many trials.
func TrialInterval(trials int) time.Duration {
	return min(FirstTrial<<min(trials, 10), MaxTrialInterval)
}
