package leader

import (
	"maps"
	"time"

	"apiproxy.internal/shared/wire"
)

// pollerTerm is how long a node stays the poller of a chain after it last asked to be. Nodes ask
// twice a second. Nothing is stored: two pollers during a takeover only cost a poll.
const pollerTerm = 1200 * time.Millisecond

// poller is the node that polls a chain. No other is chosen before until.
type poller struct {
	node  string
	until time.Time
}

// choosePollers gives each chain to the first node that asks to poll it, for as long as it asks.
func (l *Leader) choosePollers(now time.Time, r *wire.Report) (assigned []wire.Poller) {
	if len(r.Polls) == 0 {
		return nil
	}
	maps.DeleteFunc(l.pollers, func(_ uint64, p poller) bool { return !now.Before(p.until) })
	for _, id := range r.Polls[:min(len(r.Polls), wire.MaxChains)] {
		p, taken := l.pollers[id]
		you := !taken || p.node == r.Node
		if you && (taken || len(l.pollers) < wire.MaxChains) {
			l.pollers[id] = poller{r.Node, now.Add(pollerTerm)}
		}
		assigned = append(assigned, wire.Poller{Chain: id, You: you})
	}
	return assigned
}
