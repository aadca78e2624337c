package sharedcache

import (
	"context"
	"encoding/binary"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Skip reports whether a miss belongs to traffic that nobody requests twice. It then needs
// neither lookup nor claim, and its response goes to Defer.
func (c *Cache) Skip(class tier.Class, key tier.Key, misses int) bool {
	return c.reuse.Skip(class, key, misses, c.options.Clock())
}

// Reused ends skipping for a class, soon on all nodes.
func (c *Cache) Reused(class tier.Class) {
	if !c.reuse.Seen(class) {
		return
	}
	c.backlog.release(class)
	select {
	case c.acks <- ack{tier.AllNodes, c.message(kindReuse, binary.BigEndian.AppendUint64(nil, uint64(class)))}:
	default: // the others notice it by their own samples
	}
}

// Deferred is the Cache for a request that skipped it.
type Deferred struct {
	*Cache
	class   tier.Class
	version version
	// SharesSamples is for a batch that has looked up only its sample keys. Those are written at once.
	SharesSamples bool
}

// IsUnique reports whether a class is being skipped.
func (c *Cache) IsUnique(class tier.Class) bool { return c.reuse.Unique(class) }

// Defer comes before the upstream request. resource is named as for Changed.
func (c *Cache) Defer(class tier.Class, resource []byte) *Deferred {
	return &Deferred{Cache: c, class: class, version: c.backlog.version(resource)}
}

// Share implements turn.Tier: the response stays in the backlog until another node may want it.
func (d *Deferred) Share(key tier.Key, e *tier.Entry) {
	if !d.options.Backlog || d.SharesSamples && key.IsSample() || !d.reuse.Unique(d.class) {
		d.Cache.Share(key, e)
		return
	}
	d.backlog.hold(held{key, e, d.class, d.version})
}

// writeBacklog writes one batch, so that claims are renewed in between, and reports whether
// there may be more.
func (c *Cache) writeBacklog(ctx context.Context) bool {
	jobs := c.backlog.take(time.Now().UnixNano())
	for _, j := range jobs {
		c.writer.waiting.Add(sizeOf(j.entry))
	}
	c.writeJobs(ctx, jobs)
	return len(jobs) > 0
}
