// Package latest remembers when something has last happened, without locks or allocations.
package latest

import (
	"slices"
	"sync/atomic"

	"apiproxy.internal/shared/wire"
)

// Times are the last few times of an event. The zero value has none.
type Times struct {
	added  atomic.Uint64
	places [wire.MaxReportedTimes]atomic.Int64
}

// Add replaces the oldest time.
func (t *Times) Add(at int64) { t.places[t.added.Add(1)%wire.MaxReportedTimes].Store(at) }

// Newest is 0 if there is none.
func (t *Times) Newest() (at int64) {
	for i := range t.places {
		at = max(at, t.places[i].Load())
	}
	return at
}

// After lists the times that are later than since, the oldest first.
func (t *Times) After(since int64) (times []int64) {
	for i := range t.places {
		if at := t.places[i].Load(); at > since {
			times = append(times, at)
		}
	}
	slices.Sort(times)
	return times
}
