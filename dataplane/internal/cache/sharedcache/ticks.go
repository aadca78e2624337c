package sharedcache

import "time"

// slowDown skips the writer's ticks until the next health check, if there is nothing to
// renew or retry. Waking up is most of what an idle node costs.
func (c *Cache) slowDown() {
	w := &c.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	now := c.options.Clock()
	if len(w.claims) > 0 || len(w.changes) > 0 || !c.isUp(now) {
		return
	}
	w.slow = true
	w.renew.Reset(renewEvery + time.Duration(max(c.used.Load()+idle-now, 0)))
}

// speedUp ends slowDown, after a claim or a failure.
func (w *writer) speedUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.slow {
		w.slow = false
		w.renew.Reset(renewEvery)
	}
}
