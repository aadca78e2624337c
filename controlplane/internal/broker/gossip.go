package broker

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/shared/wire"
)

// An entry of a node outlasts the longest time that its shares can be used without a leader. When
// the bucket is full, the oldest entries are dropped.
const (
	gossipAge  = 25 * time.Hour
	gossipSize = 16 << 20
)

// Gossip is the entries of the nodes, as far as they can be read before ctx ends. They only add to
// what nodes report, so a bucket that is missing is no error.
func (b *Broker) Gossip(ctx context.Context) (all []wire.Gossip) {
	stream, err := b.stream(ctx, wire.GossipBucket)
	if err != nil {
		return nil
	}
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(wire.KeySubject(wire.GossipBucket, "*")))
	if err != nil {
		return nil
	}
	for subject := range info.State.Subjects {
		m, err := stream.GetLastMsgForSubject(ctx, subject)
		if err != nil {
			continue
		}
		node := strings.TrimPrefix(subject, wire.KeySubject(wire.GossipBucket, ""))
		if g, err := wire.DecodeAt[wire.Gossip](wire.GossipBucket, node, m.Data); err == nil && g.Node == node {
			all = append(all, g)
		}
	}
	return all
}
