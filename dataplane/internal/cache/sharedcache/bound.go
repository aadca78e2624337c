package sharedcache

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Patience is how long a request may still wait for the store, in parts of Options.Wait.
//
// When the node has more to do than its processors can, a part takes longer than it
// should, and the node gets to read in between what has come: the store does not count as
// slow because the node is.
type Patience int

const parts Patience = 10

// Patience is that of a request which has not asked the store yet.
func (c *Cache) Patience() Patience { return parts }

// errSlow is why the time of a request was over.
var errSlow = errors.New("it did not respond within proxy.shared_cache_wait")

// bound is the time for one operation. end takes from p what is over of it.
func (c *Cache) bound(p *Patience) (ctx context.Context, end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	part := c.options.Wait / time.Duration(parts)
	var mu sync.Mutex
	var timer *time.Timer
	left, ended := *p, false
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(part, func() {
		mu.Lock()
		defer mu.Unlock()
		if ended {
			return
		}
		if left--; left == 0 {
			cancel()
			return
		}
		timer.Reset(part)
	})
	return ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		*p, ended = max(left-1, 0), true // the part that has begun counts
		cancel()
	}
}

// within returns the result of op, or an error when ctx ends first. op may go on: the clients
// of NATS and Redis both ignore ctx while they reconnect. The breaker bounds how many do.
func within[T any](ctx context.Context, op func() (T, error)) (T, error) {
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = op()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
