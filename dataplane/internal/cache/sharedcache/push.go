package sharedcache

import (
	"context"
	"slices"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Push implements turn.Tier. A node that misses the message keeps its copies until they expire.
func (c *Cache) Push(key tier.Key, e *tier.Entry) { c.enqueue(job{key: key, entry: e, isPush: true}) }

func (c *Cache) sendPush(ctx context.Context, j job) {
	if !c.isUp(c.options.Clock()) || c.leaks(j.entry) {
		return
	}
	plain := *j.entry
	plain.Deflated = true // Encode then leaves the body as it is, so that hits can search it.
	payload := slices.Concat(j.key[:], plain.Encode())
	if len(payload) <= maxPushSize {
		c.send(ctx, tier.AllNodes, c.message(kindPush, payload))
	}
}

// Replace has the other nodes drop their copies of a resource, after all that was shared or pushed
// before. It waits for their confirmations as AwaitChanges does. With a nil resource it only waits.
func (c *Cache) Replace(resource []byte) {
	if !c.isUp(c.options.Clock()) {
		return
	}
	j := job{announced: make(chan struct{})}
	if resource != nil {
		c.backlog.changed(resource)
		j.notice = c.notice(resource)
	}
	if c.enqueue(j) {
		c.awaitPeers(j.announced)
	}
}

// announce follows the write of the jobs' entries. Before it, a node would replace its copy with the
// store's old one.
func (c *Cache) announce(ctx context.Context, jobs []job) {
	var notices [][]byte
	awaited := false
	for _, j := range jobs {
		if j.notice != nil {
			notices = append(notices, j.notice)
		}
		if j.announced != nil {
			awaited = true
			defer close(j.announced)
		}
	}
	if awaited {
		c.broadcast(ctx, notices)
	}
}
