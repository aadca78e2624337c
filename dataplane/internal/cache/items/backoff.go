package items

import (
	"sync"
	"time"
)

const (
	firstPause = int64(5 * time.Minute)
	lastPause  = int64(time.Hour)
	// trialGap spaces enlarged requests after a pause, until one of them succeeds.
	trialGap = int64(10 * time.Second)
	// maxStrikes is how often in a row an enlarged request may fail where the next unchanged one succeeds.
	maxStrikes = 3
)

// BackOff decides whether the requests of a route may be enlarged. The zero value is ready, and safe
// for concurrent use.
type BackOff struct {
	mu          sync.Mutex
	pause       int64 // the last one; 0 after a success
	until       int64
	newIDsUntil int64 // for requests with ids that the provider has not returned before
	doubtUntil  int64 // see Doubt; 0 = never
	nextTrial   int64
	failing     bool
	strikes     int
}

// Allows reports whether a request may be enlarged now.
func (b *BackOff) Allows(hasNewIDs bool, now int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failing || now < b.until || hasNewIDs && now < b.newIDsUntil || b.pause > 0 && now < b.nextTrial {
		return false
	}
	b.nextTrial = now + trialGap
	return true
}

// Active reports whether some requests are not enlarged because of a recent second request.
func (b *BackOff) Active(now int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return now < max(b.until, b.newIDsUntil, b.doubtUntil)
}

// Pause backs off for all requests, twice as long as last time.
func (b *BackOff) Pause(now int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pauseLocked(now)
}

func (b *BackOff) pauseLocked(now int64) {
	if now >= b.until {
		b.pause = min(max(2*b.pause, firstPause), lastPause)
		b.until = now + b.pause
	}
}

// PauseNewIDs backs off only for requests that may have a bad id, so that other callers go on saving.
func (b *BackOff) PauseNewIDs(now int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.newIDsUntil = now + firstPause
}

// Doubt backs off only for lists in which a cut would look like an unknown id. They stay within the
// Capacity even after Active ends, or a caller that repeats such an id would pay twice again.
func (b *BackOff) Doubt(now int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.doubtUntil = now + firstPause
}

// HasDoubted reports whether Doubt was ever called.
func (b *BackOff) HasDoubted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.doubtUntil != 0
}

// Failed notes that the provider failed on an enlarged request. Its size may be the cause, so
// requests stay unchanged until one succeeds.
func (b *BackOff) Failed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failing = true
}

// Succeeded notes a response of the declared shape.
func (b *BackOff) Succeeded(enlarged bool, now int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case enlarged && now >= b.until:
		b.pause = 0
		b.strikes = 0
	case !enlarged && b.failing:
		b.strikes++
		if b.strikes >= maxStrikes {
			b.pauseLocked(now)
		}
	}
	b.failing = false
}
