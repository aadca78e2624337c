package leader

import (
	"maps"
	"time"

	"apiproxy.internal/shared/wire"
)

// Polling a blockchain's head costs quota, so only one node polls each chain.

// pollerTerm is how long a node stays the poller of a chain after it last asked to be. Nodes ask
// twice a second. Nothing is stored: two pollers during a takeover only cost a poll.
const pollerTerm = 1200 * time.Millisecond

// poller is the node that polls a chain, and the end of its term.
type poller struct {
	node  string
	until time.Time
}

// choosePollers assigns each chain to the first node that asks, for as long as it keeps asking.
func (l *Leader) choosePollers(now time.Time, r *wire.Report) (assigned []wire.Poller) {
	if len(r.Polls) == 0 {
		return nil
	}
	maps.DeleteFunc(l.pollers, func(_ uint64, p poller) bool { return !now.Before(p.until) })
	for _, id := range r.Polls[:min(len(r.Polls), wire.MaxChains)] {
		p, taken := l.pollers[id]
		isPoller := !taken || p.node == r.Node
		if isPoller && (taken || len(l.pollers) < wire.MaxChains) {
			l.pollers[id] = poller{r.Node, now.Add(pollerTerm)}
		}
		assigned = append(assigned, wire.Poller{Chain: id, You: isPoller})
	}
	return assigned
}
