package sharedcache

import (
	"context"
	"encoding/binary"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Skip reports whether a miss belongs to traffic that nobody requests twice. It then needs
// neither lookup nor claim, and its response goes to Deferred.
func (c *Cache) Skip(class tier.Class, key tier.Key) bool {
	return c.reuse.Skip(class, key, c.options.Clock())
}

// Reused ends skipping for a class, soon on all nodes.
func (c *Cache) Reused(class tier.Class) {
	if !c.reuse.Seen(class) {
		return
	}
	c.writer.wakeDeferred()
	select {
	case c.acks <- ack{tier.AllNodes, c.message(kindReuse, binary.BigEndian.AppendUint64(nil, uint64(class)))}:
	default: // the others notice it by their own samples
	}
}

// Deferred is a Cache that writes responses in batches, within renewEvery. They are written
// at all so that a second pass over the same keys, or a new node, still finds them.
type Deferred struct{ *Cache }

// maxDeferredBytes is how much may wait before a batch is written early.
const maxDeferredBytes = 1 << 20

// Share implements turn.Tier.
func (d Deferred) Share(key tier.Key, e *tier.Entry) {
	w := &d.writer
	d.enqueue(w.deferred, key, e)
	if len(w.deferred) >= maxTogether || w.waiting.Load() >= maxDeferredBytes {
		w.wakeDeferred()
	}
}

func (w *writer) wakeDeferred() {
	select {
	case w.due <- struct{}{}:
	default:
	}
}

// writeDeferred writes what waits now; later arrivals must not keep claims from being renewed.
func (c *Cache) writeDeferred(ctx context.Context) {
	queue := c.writer.deferred
	if n := len(queue); n > 0 {
		jobs := make([]job, n)
		for i := range jobs {
			jobs[i] = <-queue
		}
		c.writeJobs(ctx, jobs)
	}
}
