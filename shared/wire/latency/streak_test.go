package latency

import (
	"testing"
	"time"
)

func TestStreak(t *testing.T) {
	const fast, slow, second = time.Millisecond, 2 * time.Second, time.Second
	type run struct {
		count       int
		every, took time.Duration
	}
	for name, c := range map[string]struct {
		runs          []run
		silence, want time.Duration
	}{
		"lasting":            {runs: []run{{21, second, slow}}, want: slow},
		"too short":          {runs: []run{{20, second, slow}}},
		"one stall":          {runs: []run{{1, time.Minute, fast}, {500, 0, time.Minute}}},
		"two operations":     {runs: []run{{2, 25 * second, slow}}},
		"far apart":          {runs: []run{{9, time.Minute, slow}}},
		"one fast operation": {runs: []run{{15, second, slow}, {1, second, fast}, {15, second, slow}}, want: slow},
		"recovered":          {runs: []run{{60, second, slow}, {3, second, fast}}},
		"two short delays":   {runs: []run{{15, second, slow}, {4, second, fast}, {15, second, slow}}},
		"no more operations": {runs: []run{{60, second, slow}}, silence: 31 * second},
		"the delay changes":  {runs: []run{{30, second, time.Minute}, {60, second, slow}}, want: slow},
	} {
		s, now := NewStreak(second, 30*second), int64(0)
		for _, r := range c.runs {
			for range r.count {
				now += int64(r.every)
				s.Observe(now, r.took)
			}
		}
		if got := s.Delay(now + int64(c.silence)); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
