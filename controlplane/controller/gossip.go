package controller

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/wire"
)

// readGossip gives a leader that has just begun what the nodes wrote while none was there. The
// leader does not wait for it: the bucket may have been lost with the previous leader's server.
func (c *Controller) readGossip() {
	ctx, cancel := context.WithTimeout(c.running, storeTime)
	defer cancel()
	entries := c.broker.Gossip(ctx)
	var listed []wire.Gossip
	c.ask(func(l *leader.Leader, now time.Time) { listed = l.HearGossip(now, entries) })
	for _, g := range listed {
		if g.Stats != nil {
			now := time.Now()
			c.usage.Report(now, g.Incarnation, g.Stats.Usage)
			c.usage.Attribute(now, g.Incarnation, g.Nonce, g.Stats.CallerUsage)
		}
	}
}
