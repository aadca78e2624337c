package sharedcache

import (
	"context"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Push implements turn.Tier. A node that misses the message keeps its copies until they expire.
func (c *Cache) Push(key tier.Key, e *tier.Entry) { c.enqueue(job{key: key, entry: e, isPush: true}) }

func (c *Cache) sendPush(ctx context.Context, j job) {
	if c.leaks(j.entry) {
		return
	}
	plain := *j.entry
	plain.Deflated = true // Encode then leaves the body as it is, so that hits can search it.
	payload := slices.Concat(j.key[:], plain.Encode())
	if !c.isUp(c.options.Clock()) {
		c.writer.unsent.add(payload)
	} else if len(payload) <= maxPushSize {
		c.send(ctx, tier.AllNodes, c.message(kindPush, payload))
	}
}

// sendUnsent follows an outage. A late push does no harm, because each node keeps the newest items.
func (c *Cache) sendUnsent(ctx context.Context) {
	unsent := c.writer.unsent.list()
	if len(unsent) == 0 {
		return
	}
	var messages [][]byte
	for _, p := range unsent {
		messages = append(messages, c.message(kindPush, slices.Concat(p.key[:], p.value)))
	}
	c.send(ctx, tier.AllNodes, messages...)
	c.writer.unsent.remove(unsent)
}

// Replace has the other nodes drop their copies of a resource, after all that was shared or pushed
// before. It waits for their confirmations as AwaitChanges does. With a nil resource it only waits.
// key is the resource's tier.ChangeKey.
func (c *Cache) Replace(key tier.Key, resource []byte) {
	j := job{key: key, replaced: resource, announced: make(chan struct{})}
	if resource != nil {
		c.backlog.changed(resource)
	}
	if c.isUp(c.options.Clock()) && c.enqueue(j) {
		c.awaitPeers(j.announced)
	} else {
		c.invalidateInstead(j)
	}
}

// invalidateInstead treats a replacement that may not have reached the store as a write, which is
// retried. It leaves half of the room for changes to real writes.
func (c *Cache) invalidateInstead(j job) {
	w := &c.writer
	w.mu.Lock()
	hasRoom := len(w.changes) < maxChanges/2 && w.noticeBytes < maxWaitingBytes/2
	w.mu.Unlock()
	if j.replaced != nil && hasRoom {
		c.addChange(j.key, j.replaced, true)
	}
}

// noteDropped counts responses that were not written. Their Replace may come in a later batch.
func (c *Cache) noteDropped(responses uint64) {
	if responses > 0 {
		c.counts.dropped.Add(responses)
		c.writer.unreliableUntil.Store(c.options.Clock() + int64(time.Second+c.options.Write))
	}
}

// announce follows the write of the jobs' entries. Before it, a node would replace its copy with the
// store's old one.
func (c *Cache) announce(ctx context.Context, jobs []job) {
	var notices [][]byte
	awaited := false
	for _, j := range jobs {
		if j.announced == nil {
			continue
		}
		awaited = true
		defer close(j.announced)
		if j.message != nil {
			notices = append(notices, j.message)
		}
		if j.replaced == nil {
			continue
		}
		if notice := c.notice(j.replaced); notice != nil {
			notices = append(notices, notice)
		}
		if c.options.Clock() < c.writer.unreliableUntil.Load() {
			c.invalidateInstead(j)
		}
	}
	if awaited {
		c.broadcast(ctx, notices)
	}
}
