package bus

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/shared/wire"
)

// A node's write to its key is also a message among the nodes, so they hear each other without a
// consumer. A node that begins to listen reads the stored entries once.

// gossip is the state of a bus for wire.GossipBucket.
type gossip struct {
	entries chan []byte // the newest one that is not sent yet
	listen  atomic.Bool
	changed chan struct{} // listen has changed
	denied  atomic.Bool   // the server of this connection lacks the permissions
	warned  atomic.Bool
}

// WriteGossip replaces the node's entry. It never waits, and an entry may be lost.
func (b *Bus) WriteGossip(g wire.Gossip) {
	if !b.up.Load() || b.gossip.denied.Load() {
		return
	}
	g.Time = time.Now().UTC()
	select {
	case <-b.gossip.entries:
	default:
	}
	b.gossip.entries <- wire.EncodeAt(wire.GossipBucket, g.Node, g) // there is one writer at a time
}

// ListenToGossip begins or ends the calls of Options.Gossip. It never waits.
func (b *Bus) ListenToGossip(listen bool) {
	b.gossip.listen.Store(listen)
	select {
	case b.gossip.changed <- struct{}{}:
	default:
	}
}

func (b *Bus) publishGossip(entry []byte) {
	_ = b.conn().Publish(wire.KeySubject(wire.GossipBucket, b.options.Node), entry) // the next one repeats it
}

// isGossipDenied handles the server's refusal of a subject of the bucket, with one warning.
func (b *Bus) isGossipDenied(err error) bool {
	if err == nil || (!strings.Contains(err.Error(), wire.KeySubject(wire.GossipBucket, "")) && !strings.Contains(err.Error(), wire.Stream(wire.GossipBucket))) {
		return false
	}
	b.gossip.denied.Store(true)
	if !b.gossip.warned.Swap(true) {
		b.options.Trouble("nodes cannot reach each other without a controller; add the lines for gossip of deploy/nats/users.conf to NATS", err)
	}
	return true
}

// followGossip subscribes while the node listens, until ctx ends.
func (b *Bus) followGossip(ctx context.Context) {
	var subscription *nats.Subscription
	for ctx.Err() == nil {
		b.mu.Lock()
		renewed := b.renewed
		b.mu.Unlock()
		listen := b.gossip.listen.Load() && b.up.Load() && !b.gossip.denied.Load()
		if listen && !subscription.IsValid() { // also after the connection was replaced
			subscription, _ = b.conn().Subscribe(wire.KeySubject(wire.GossipBucket, "*"), b.hearGossip) // fails only on a closed connection
		}
		if listen {
			b.readGossip(ctx)
		} else if subscription != nil && b.up.Load() {
			_ = subscription.Unsubscribe()
			subscription = nil
		}
		select {
		case <-ctx.Done():
		case <-renewed:
		case <-b.gossip.changed:
		}
	}
}

func (b *Bus) hearGossip(m *nats.Msg) {
	if g, ok := decodeGossip(m.Subject, m.Data); ok && plainly(m) {
		g.Time = time.Now() // the sender's clock may differ
		b.options.Gossip([]wire.Gossip{g})
	}
}

// readGossip passes on what it can read. The bucket may be missing: nodes are still heard then.
func (b *Bus) readGossip(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	stream, err := b.conn().stream(ctx, wire.GossipBucket)
	if err != nil {
		return
	}
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(wire.KeySubject(wire.GossipBucket, "*")))
	if err != nil {
		return
	}
	var all []wire.Gossip
	for subject := range info.State.Subjects {
		m, err := stream.GetLastMsgForSubject(ctx, subject)
		if err != nil {
			continue
		}
		if g, ok := decodeGossip(subject, m.Data); ok {
			all = append(all, g)
		}
	}
	b.options.Gossip(all)
}

func decodeGossip(subject string, data []byte) (wire.Gossip, bool) {
	node := strings.TrimPrefix(subject, wire.KeySubject(wire.GossipBucket, ""))
	g, err := wire.DecodeAt[wire.Gossip](wire.GossipBucket, node, data)
	return g, err == nil && g.Node == node && wire.ValidNode(node)
}
