package metrics

import (
	"sync"
	"time"

	"apiproxy.internal/shared/wire"
)

const pacingSpan = int64(15 * time.Minute)

// RecentPacing sums up the effect of pacing in the present span and the one before it.
type RecentPacing struct {
	mu                sync.Mutex
	span              int64
	present, previous wire.Pacing
}

func (r *RecentPacing) advance(now int64) {
	span := now / pacingSpan
	if span <= r.span {
		return
	}
	r.previous = wire.Pacing{}
	if span == r.span+1 {
		r.previous = r.present
	}
	r.span = span
	r.present = wire.Pacing{}
}

// Add counts a request.
func (r *RecentPacing) Add(now int64, effect wire.Pacing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.advance(now)
	r.present.Add(effect)
}

// Sum is what the node reports.
func (r *RecentPacing) Sum(now int64) *wire.Pacing {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.advance(now)
	sum := r.previous
	sum.Add(r.present)
	return &sum
}
