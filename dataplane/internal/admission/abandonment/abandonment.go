// Package abandonment keeps a queue from spending quota on requests whose callers are about to give up.
//
// While demand stays above a limit, a queue grows until callers time out, and then sends each request just before
// its caller leaves. For example, a page gives up after 2 s, and the provider takes 0.4 s. A read is sent
// after 1.8 s, and its caller is gone when the response arrives. After a few such losses, that caller's
// reads let others pass while they are 1 to 2.2 s old. The page's reads then leave the queue unpaid. A
// patient job under the same name is still there after 2.2 s, and gets its place back.
package abandonment

import (
	"maps"
	"sync"
	"time"
)

const (
	// MinWait is the shortest wait for quota that explains why a caller has left.
	MinWait = time.Second

	// A closed page loses all its requests at once, so the losses must also last.
	minLosses     = 3
	minLossesLast = 2 * time.Second
	// maxGap forgets the losses, if none of the caller's requests has waited for so long.
	maxGap = 2 * time.Second
	// A patient job can keep the queue long after the impatient callers are gone.
	intervalLasts = time.Minute
)

// Key names the requests whose losses count together.
type Key struct {
	Caller, Provider string
	Writes           bool // Lost reads demote no write.
}

// Interval has the ages at which a request would be sent in vain. The zero value is empty.
type Interval struct{ From, Until time.Duration }

// Table has the recent losses of one node, by Key. Safe for concurrent use.
type Table struct {
	mu  sync.Mutex
	all map[Key]*state
}

type state struct {
	losses              int // less the requests that were served since firstLoss
	firstLoss, lastWait int64
	interval            Interval
	intervalEnds        int64
}

func (s *state) hasEnded(now int64) bool { return time.Duration(now-s.lastWait) > maxGap }

// NoteWaiting must be called at least once in each MinWait for a request in a queue.
func (t *Table) NoteWaiting(k Key, now int64) Interval {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.all[k]
	if s == nil || s.hasEnded(now) {
		return Interval{}
	}
	s.lastWait = now
	if now >= s.intervalEnds {
		s.interval = Interval{}
	}
	return s.interval
}

// NoteServed counts a request that has waited, and whose caller has stayed for the response.
func (t *Table) NoteServed(k Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.all[k]; s != nil {
		s.losses = max(s.losses-1, 0)
	}
}

// NoteLost counts a request that was sent at the given age, and whose caller has left within latency.
func (t *Table) NoteLost(k Key, now int64, age, latency time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.all, func(_ Key, s *state) bool { return s.hasEnded(now) })
	if t.all == nil {
		t.all = map[Key]*state{}
	}
	if t.all[k] == nil {
		t.all[k] = &state{lastWait: now}
	}
	s := t.all[k]
	if s.losses == 0 {
		s.firstLoss = now
	}
	s.losses++
	if s.losses >= minLosses && time.Duration(now-s.firstLoss) >= minLossesLast {
		// One latency would do if all responses took equally long.
		s.interval = Interval{From: max(age-2*latency, age/2), Until: age + latency}
		s.losses, s.intervalEnds = 0, now+int64(intervalLasts)
	}
}
