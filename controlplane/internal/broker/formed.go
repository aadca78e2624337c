package broker

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/wire"
)

// formed fails while a cluster that has never had a leader lacks a bucket on one of its servers. Such
// a server does not vote, so the cluster would not survive the loss of another one.
func (b *Broker) formed(ctx context.Context) (bool, error) {
	lock, err := b.streamInfo(ctx, wire.ControlBucket)
	if err != nil || lock.State.LastSeq > 0 {
		return err == nil, err
	}
	for _, c := range b.buckets() {
		info, err := b.streamInfo(ctx, c.Bucket)
		if err != nil {
			return false, err
		}
		if have := currentReplicas(info); have < c.Replicas {
			return false, fmt.Errorf("a new cluster needs all its controllers to start, and only %d of %d have the bucket %s: %w", have, c.Replicas, c.Bucket, kv.ErrUnavailable)
		}
	}
	return true, nil
}

func (b *Broker) streamInfo(ctx context.Context, bucket string) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, askAgain)
	defer cancel()
	stream, err := b.stream(ctx, bucket)
	if err != nil {
		return nil, failure("open the bucket "+bucket, err)
	}
	return stream.CachedInfo(), nil
}

func currentReplicas(info *jetstream.StreamInfo) int {
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return 0
	}
	n := 1
	for _, peer := range info.Cluster.Replicas {
		if peer.Current && !peer.Offline && peer.Lag == 0 {
			n++
		}
	}
	return n
}
