package node

import (
	"context"
	"time"
)

// sweepSockets closes those of a node that an operator has taken out of use. A node that stops
// waits for the balancer first, so that its clients do not come back to it.
func (n *Node) sweepSockets() {
	if n.isLeaving() && !n.draining.Load() {
		n.proxy.CloseSockets(n.options.DrainTimeout)
	}
	n.proxy.SweepSockets()
}

// closeFramePatience is how long a stop that is out of time waits for close frames to arrive.
const closeFramePatience = time.Second

// stopSockets tells the clients that still wait for responses, before their connections are cut.
func (n *Node) stopSockets() {
	ctx, cancel := context.WithTimeout(context.Background(), closeFramePatience)
	defer cancel()
	n.proxy.StopSockets()
	n.awaitSockets(ctx)
}

// awaitSockets reports whether all have ended before ctx did. The server does not wait for them.
func (n *Node) awaitSockets(ctx context.Context) bool {
	for n.proxy.OpenSockets() > 0 && ctx.Err() == nil {
		wait(ctx, 5*time.Millisecond)
	}
	return n.proxy.OpenSockets() == 0
}
