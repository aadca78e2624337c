package node

import (
	"context"
	"math"
	"time"
)

// followChains polls the heads of chains while requests gain from it. Otherwise it sleeps.
func (n *Node) followChains(ctx context.Context) {
	chains := n.state.Chains()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-chains.Signal():
		case <-timer.C:
		}
		now := n.clock()
		due, next := chains.Due(now)
		for _, c := range due {
			go c.Poll(n.clock, n.proxy.RequestBlock) // a draining node sends none
		}
		if next != math.MaxInt64 {
			timer.Reset(time.Duration(next - now))
		}
	}
}
