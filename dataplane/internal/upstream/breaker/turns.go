package breaker

import (
	"math/rand/v2"
	"time"

	"apiproxy.internal/shared/wire"
)

// Nodes take turns at probing a route whose failure lasts. Each announces its probes, and the others
// postpone theirs. Only a node's own requests open and close its breakers.

// maxYieldedIntervals bounds how long several faulty nodes can keep a healthy one from probing.
const maxYieldedIntervals = 15

// turn is a node's place among those that probe a route.
type turn struct {
	yieldsUntil int64  // Until then, probes of other nodes replace this node's.
	peer        string // It is the sender of the last probe that was heard.
	peerSentAt  int64  // It is 0 once that probe has ended.
}

// announcements queues at most wire.MaxRouteProbes messages a second, and drops the rest.
type announcements struct {
	notify  func() // It is nil outside a cluster.
	queue   []wire.RouteProbe
	count   int
	resetAt int64
}

func (a *announcements) add(p wire.RouteProbe) {
	if a.notify == nil || a.count >= wire.MaxRouteProbes {
		return
	}
	a.count++
	a.queue = append(a.queue, p)
	a.notify()
}

// AnnounceProbes makes b call notify when TakeProbes has a message. notify must not block or use b.
func (b *Blame) AnnounceProbes(notify func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.announced.notify = notify
}

// TakeProbes returns the new messages for other nodes, without the upstream's name.
func (b *Blame) TakeProbes(now int64) []wire.RouteProbe {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := &b.announced
	if now >= a.resetAt {
		a.count = 0
		a.resetAt = now + int64(time.Second)
	}
	queue := a.queue
	a.queue = nil
	return queue
}

// HearProbe applies another node's message.
func (b *Blame) HearProbe(now int64, p wire.RouteProbe) {
	b.mu.Lock()
	defer b.mu.Unlock()
	route := b.routes.find(now, p.Route)
	if route == nil {
		return
	}
	switch {
	case p.Succeeded:
		route.turn = turn{}
		route.dueAt = now
	case p.Failed:
		if p.Node == route.peer {
			route.peerSentAt = 0
		}
	case p.Node != route.peer: // A node that probes twice in a row may be the only one that fails.
		route.peer = p.Node
		route.yield(now, b.pace)
	}
}

// yield lets another node's probe replace this node's. The next one is due a little before that
// node's, by a jitter that keeps the remaining nodes from probing together.
func (p *probe) yield(now int64, pace probePace) {
	if p.isBrief(now) || now >= p.yieldsUntil {
		return
	}
	interval := pace.interval(now - p.since)
	jitter := rand.NewPCG(uint64(now), uint64(p.failedAt)).Uint64() % uint64(interval/10+1)
	p.dueAt = now + interval - interval/40 - int64(jitter)
	p.peerSentAt = now
}
