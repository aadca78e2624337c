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

// IsUnique reports whether a class is being skipped.
func (c *Cache) IsUnique(class tier.Class) bool { return c.reuse.Unique(class) }

// Lookup says which of its keys a request has looked up. The responses to those are written at once.
type Lookup uint8

// The lookups.
const (
	NoKeys Lookup = iota
	SampleKeys
	AllKeys
)

// Deferred is the Cache for one request, whose responses may be written later or never.
type Deferred struct {
	*Cache
	class   tier.Class
	version version
	lookup  Lookup
}

// Defer comes before the upstream request. resource is named as for Changed.
func (c *Cache) Defer(class tier.Class, resource []byte, lookup Lookup) *Deferred {
	return &Deferred{c, class, c.backlog.version(resource), lookup}
}

// Share implements turn.Tier. A response that was not looked up stays in the backlog until another
// node may want it.
func (d *Deferred) Share(key tier.Key, e *tier.Entry) {
	lookedUp := d.lookup == AllKeys || (d.lookup == SampleKeys && key.IsSample())
	if lookedUp || !d.options.Backlog || !d.reuse.Unique(d.class) {
		d.reuse.Written(d.class, len(e.Body))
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
