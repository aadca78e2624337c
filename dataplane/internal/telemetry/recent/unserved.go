package recent

import (
	"slices"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
)

const (
	// maxUnserved is how many requests an Unserved holds.
	maxUnserved = 10
	// unservedFor is how long it shows one.
	unservedFor = 15 * time.Minute
)

// Request is one that was not served. It has neither path nor address, because anybody may read
// the status.
type Request struct {
	Time                 time.Time
	ID, Caller, Provider string
	Cause                outcome.Cause
	Status               int
}

// Unserved has the latest request of each caller, provider and cause, so that a flood of one
// kind does not hide the others. It is safe for simultaneous use.
type Unserved struct {
	mu     sync.Mutex
	latest []Request // the newest first
}

// Add makes a request the newest one.
func (u *Unserved) Add(r Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.latest = slices.DeleteFunc(u.latest, func(old Request) bool {
		return old.Cause == r.Cause && old.Caller == r.Caller && old.Provider == r.Provider
	})
	u.latest = slices.Insert(u.latest[:min(len(u.latest), maxUnserved-1)], 0, r)
}

// Latest returns the requests of the last minutes, the newest first.
func (u *Unserved) Latest(now time.Time) []Request {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(u.latest), func(r Request) bool { return now.Sub(r.Time) > unservedFor })
}
