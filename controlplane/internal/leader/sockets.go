package leader

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// socketHold is how long a silent node's share of max_connections stays its own, unless its
// death is proven. Nodes never close sockets for want of a leader, so one that is cut off for
// longer may exceed the limit by its share. Nothing is stored: nodes report what they hold.
const socketHold = time.Minute

// socketShare is what a node was last told of one provider.
type socketShare struct {
	share int
	most  int   // the largest share that it may still be acting on
	since int64 // the nonce of the first report whose response had share
}

// socketCensus is what the other nodes have of one provider's sockets.
type socketCensus struct {
	bound   int  // the most that they can have open without a larger share
	unknown bool // some may hold more, by an earlier leader's word
	taken   int  // open at those that report, and the bound of the silent
	want    int
	ahead   int // the part of want that is served first
	peers   int // that get a part of the spare room
	rank    int // of the reporting node among them
}

// reportSockets returns the node's shares of max_connections that it has to hear. A share is raised
// only by what no other node can be using, so the shares never add up to more than the limit.
func (l *Leader) reportSockets(now time.Time, n *node, r *wire.Report) (told map[string]quota.SocketShare) {
	n.reported = now
	if r.Epoch != l.epoch {
		return nil
	}
	for provider, limit := range l.socketLimits {
		said := r.Sockets[provider].Sane()
		was, known := n.sockets[provider]
		confirmed := !known || said.Stamp >= was.since && said.Share == was.share
		if confirmed {
			was.share, was.most = said.Share, said.Share
		}
		c := l.countSockets(now, n, provider)
		next := c.divide(limit, said, r.State == status.Live)
		// The next leader waits only for the nodes that are stored.
		next.Share = min(next.Share, max(limit-c.bound, 0))
		if c.unknown || !n.stored {
			next.Share = min(next.Share, was.share)
		}
		if next.Share != was.share {
			was, confirmed = socketShare{next.Share, max(was.most, next.Share), r.Nonce}, false
		}
		if n.sockets == nil {
			n.sockets = map[string]socketShare{}
		}
		n.sockets[provider] = was
		if confirmed && said.Want == 0 {
			continue
		}
		if told == nil {
			told = map[string]quota.SocketShare{}
		}
		told[provider] = next
	}
	return told
}

func (l *Leader) countSockets(now time.Time, self *node, provider string) socketCensus {
	c := socketCensus{unknown: l.window != 0}
	for id, n := range l.nodes {
		silent := min(now.Sub(n.since), now.Sub(n.reported))
		if n == self || n.dead || silent > socketHold {
			continue
		}
		said := n.last.Sockets[provider].Sane()
		bound := max(said.Open, said.Share, n.sockets[provider].most)
		c.bound += bound
		c.unknown = c.unknown || n.inherited && n.last.Epoch != l.epoch
		if silent > time.Duration(quota.Fresh) {
			c.taken += bound
			continue
		}
		c.taken, c.want = c.taken+said.Open, c.want+said.Want
		first := id < self.last.Node
		if first {
			c.ahead += said.Want
		}
		if n.last.State == status.Live {
			c.peers++
			if first {
				c.rank++
			}
		}
	}
	return c
}

// divide gives a node its open sockets, then what it wants, then an equal part of the rest: with
// that it opens sockets without asking, also while there is no leader.
func (c *socketCensus) divide(limit int, said quota.SocketReport, live bool) quota.SocketShare {
	free := limit - c.taken - said.Open
	given := min(said.Want, max(free-c.ahead, 0))
	share := max(said.Open+min(free, 0), 0) + given
	if spare := free - c.want - said.Want; spare > 0 && live {
		share += (spare + c.peers - c.rank) / (c.peers + 1)
	}
	return quota.SocketShare{Share: share, Full: given < said.Want}
}

func (l *Leader) configureSockets() {
	l.socketLimits = map[string]int{}
	for name, p := range l.doc.Providers {
		if p.WebSocket != nil && p.WebSocket.MaxConnections > 0 {
			l.socketLimits[name] = p.WebSocket.MaxConnections
		}
	}
}
