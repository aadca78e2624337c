package latency

import (
	"sync"
	"time"
)

const (
	// lastsFor is longer than a restart, a takeover or a stall keeps operations slow.
	lastsFor = 20 * time.Second
	// A slow operation adds 1 to the score and a fast one takes 2, so two in three must be slow.
	minScore = 3
	maxScore = 8
)

// Streak tells a lasting delay from a passing one. Times are nanoseconds of any one clock. It is
// safe for simultaneous use.
type Streak struct {
	slow, gap time.Duration

	mu          sync.Mutex
	score       int
	first, last int64         // when slow operations ended
	mean        time.Duration // of the latest slow operations
}

// NewStreak returns a Streak of operations that take longer than slow, and are at most gap apart.
func NewStreak(slow, gap time.Duration) *Streak { return &Streak{slow: slow, gap: gap} }

// Observe records an operation that has ended at now.
func (s *Streak) Observe(now int64, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took <= s.slow {
		s.score = max(s.score-2, 0)
		return
	}
	if s.score == 0 || now-s.last > int64(s.gap) {
		s.score, s.first, s.mean = 0, now, took
	}
	s.score, s.last = min(s.score+1, maxScore), now
	s.mean += (took - s.mean) / 4
}

// Delay is how long operations take if most have been slow for 20 seconds, and otherwise 0.
func (s *Streak) Delay(now int64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.score < minScore || s.last-s.first < int64(lastsFor) || now-s.last > int64(s.gap) {
		return 0
	}
	return max(s.mean.Round(time.Millisecond), time.Millisecond)
}
