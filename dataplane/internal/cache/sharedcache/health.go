package sharedcache

import (
	"context"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
)

// How a store is sought that has just been opened. It takes a moment to connect, for which
// it is not given up.
const (
	reachEvery = 10 * time.Millisecond
	reachTime  = time.Second
)

// reach waits until the store answers for the first time, but not for ever.
func (c *Cache) reach(ctx context.Context) {
	for range reachTime / reachEvery {
		if c.ping(ctx) == nil {
			c.used.Store(c.options.Clock())
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(reachEvery):
		}
	}
}

// idle is for how long nobody has asked the store before it is tried.
const idle = int64(time.Second)

// try asks for nothing, so that requests need not find out whether the store is there.
func (c *Cache) try(ctx context.Context) {
	now := c.options.Clock()
	if c.breaker.State(now) == outcome.Closed && now-c.used.Load() < idle {
		return
	}
	c.tried(now, Get, func() error { return c.ping(ctx) })
}

// ping asks the store for nothing. A response that comes too late is still timed.
func (c *Cache) ping(ctx context.Context) error {
	patience := c.Patience()
	bounded, end := c.bound(&patience)
	defer end()
	defer context.AfterFunc(ctx, end)()
	_, err := within(bounded, func() ([][]byte, error) {
		longest, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		began := c.options.Clock()
		values, err := c.store.Get(longest, nil)
		c.timeTrip(began, err)
		return values, err
	})
	return err
}

const (
	// maxWait is the upper bound of proxy.shared_cache_wait. A slower store counts as unreachable.
	maxWait = time.Second
	// tripGap is the silence after which the store is unreachable rather than slow.
	tripGap = 5 * time.Second
)

func (c *Cache) timeTrip(began int64, err error) {
	if now := c.options.Clock(); err == nil {
		c.trips.Observe(now, time.Duration(now-began))
	}
}

// Delay is the round trip to the store if it stays too long for Options.Wait, and a longer wait can
// be set. Otherwise it is 0.
func (c *Cache) Delay() time.Duration {
	if c.options.Wait >= maxWait {
		return 0
	}
	return c.trips.Delay(c.options.Clock())
}
