package retry

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxFailing is how many targets Failing remembers. A further one replaces any other.
	maxFailing = 4096
	// failingFor is how long after its last failure a target is remembered.
	failingFor = int64(time.Hour)
)

// Failing is the set of a provider's targets whose last request has failed all its attempts. Retries
// of those only cost quota. The zero value is empty, and all methods are safe for simultaneous use.
type Failing struct {
	emptyAt atomic.Int64 // It spares the requests to a healthy provider the lock and the hash.

	mu    sync.Mutex
	until map[uint64]int64 // by the hash of the target
}

// IsEmpty reports whether no target is remembered at now. It is lock-free.
func (f *Failing) IsEmpty(now int64) bool { return now >= f.emptyAt.Load() }

// HasAny reports whether one of the targets is remembered at now.
func (f *Failing) HasAny(now int64, targets []uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(targets, func(target uint64) bool { return now < f.until[target] })
}

// Add remembers targets that have failed at now.
func (f *Failing) Add(now int64, targets []uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.until == nil {
		f.until = map[uint64]int64{}
	}
	for _, target := range targets {
		delete(f.until, target)
		for other := range f.until {
			if len(f.until) < maxFailing {
				break
			}
			delete(f.until, other)
		}
		f.until[target] = now + failingFor
	}
	f.emptyAt.Store(max(f.emptyAt.Load(), now+failingFor))
}

// Remove forgets targets that have succeeded.
func (f *Failing) Remove(targets []uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, target := range targets {
		delete(f.until, target)
	}
	if len(f.until) == 0 {
		f.emptyAt.Store(0)
	}
}
