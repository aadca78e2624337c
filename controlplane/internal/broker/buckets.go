package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/wire"
)

// lasting are the buckets on the disk.
var lasting = []string{wire.ConfigBucket, wire.MembersBucket, wire.PeriodsBucket, wire.DaysBucket, wire.AuditsBucket}

// buckets are what the control plane keeps. History 64 is the most that NATS
// allows, and what the API promises.
func (b *Broker) buckets() []jetstream.KeyValueConfig {
	file, memory := jetstream.FileStorage, jetstream.MemoryStorage
	replicas := 1
	switch {
	case b.clustered():
		replicas = len(b.server.opts.Cluster.Peers)
	case b.conn().ConnectedClusterName() != "":
		replicas = clusterReplicas
	}
	if replicas > 1 {
		memory = file // servers that begin with an empty memory elect nobody until all are there
	}
	return []jetstream.KeyValueConfig{
		{Bucket: wire.ConfigBucket, Storage: file, History: 64, Replicas: replicas, MaxValueSize: wire.MaxMessage + maxHead},
		// A few of a node's last entries: one that is damaged can be put back.
		{Bucket: wire.MembersBucket, Storage: file, History: 8, Replicas: replicas},
		{Bucket: wire.BreakerBucket, Storage: memory, History: 1, Replicas: replicas},
		{Bucket: wire.PeriodsBucket, Storage: file, History: 8, Replicas: replicas},
		{Bucket: wire.DaysBucket, Storage: file, History: 2, Replicas: replicas, MaxValueSize: wire.MaxMessage + maxHead},
		{Bucket: wire.AuditsBucket, Storage: file, History: 1, Replicas: replicas},
		// Last: who finds it finds all, and without it nobody leads.
		{Bucket: wire.ControlBucket, Storage: memory, History: 1, Replicas: replicas, TTL: 15 * time.Second},
	}
}

// maxHead is room for the header of a message that is as large as it may be.
const maxHead = 512

// clusterReplicas is how many servers of a cluster keep each bucket: one may fail.
const clusterReplicas = 3

// ensureBuckets creates what is missing and keeps the handles, so that no
// operation has to ask for them.
func (b *Broker) ensureBuckets(ctx context.Context) error {
	begins := false
	if b.clustered() {
		once, cancel := b.appear(ctx)
		defer cancel()
		var err error
		if begins, err = untilKnown(once, b.begins); err != nil {
			return err
		}
	}
	if begins {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), copyTime)
		defer cancel()
	}
	for _, c := range b.buckets() {
		if begins && c.Bucket == wire.ControlBucket {
			if err := b.bring(ctx); err != nil {
				return err
			}
		}
		exists := c.Bucket == wire.ControlBucket && !begins && b.clustered() // or the cluster was left just now
		if err := b.awaitBucket(ctx, c, exists); err != nil {
			return err
		}
	}
	if !b.clustered() {
		return nil
	}
	patience, cancel := b.appear(ctx)
	defer cancel()
	_, err := untilKnown(patience, b.formed)
	return err
}

// awaitBucket is openBucket, again while the own cluster cannot answer for the bucket: its
// servers hear of a new one at different times, and an election takes longer than an answer may.
func (b *Broker) awaitBucket(ctx context.Context, c jetstream.KeyValueConfig, exists bool) error {
	if !b.clustered() {
		return b.openBucket(ctx, c, exists)
	}
	patience, cancel := b.appear(ctx)
	defer cancel()
	_, err := untilKnown(patience, func(context.Context) (bool, error) { return true, b.openBucket(ctx, c, exists) })
	return err
}

// openBucket creates a bucket unless it must exist, and keeps its handle.
func (b *Broker) openBucket(ctx context.Context, c jetstream.KeyValueConfig, exists bool) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if !exists {
		if err := b.ensureBucket(ctx, c); err != nil {
			if b.lacksJetStream(err) || c.Storage == jetstream.MemoryStorage && b.lacksMemory(err) {
				return fmt.Errorf("%w: %w", kv.ErrUnavailable, errNoMemoryStore) // The controller waits until NATS is corrected.
			}
			return failure("create the bucket "+c.Bucket, b.nameFullDisk(err))
		}
	}
	name := c.Bucket
	stream, err := b.stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		err = kv.ErrUnavailable // again
	}
	if err != nil {
		return failure("open the bucket "+name, err)
	}
	// See Bucket. A single server cannot be behind, and a direct read spares large entries their JSON envelope.
	opened := &stream.CachedInfo().Config
	opened.AllowDirect = opened.AllowDirect && opened.Replicas == 1 && (name == wire.DaysBucket || name == wire.ConfigBucket)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.streams[name] = stream
	return nil
}

// askAgain is when a question about a bucket counts as lost: a cluster that has no
// leader yet drops what it is asked, and never answers.
const askAgain = 2 * time.Second

func (b *Broker) ensureBucket(ctx context.Context, c jetstream.KeyValueConfig) error {
	for {
		once, cancel := context.WithTimeout(ctx, askAgain)
		err := b.makeBucket(once, c)
		cancel()
		// The server that speaks for a new cluster hears of the others a little later.
		early := b.clustered() && (hasCode(err, codeNoPeers) || hasCode(err, codeNoLeader))
		if !early && !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
		if early {
			time.Sleep(gatherEvery)
		}
	}
}

// makeBucket creates a bucket or brings its settings up to date. A bucket that is there stays
// where it is: NATS moves none from memory to a disk and, asked for more servers, NATS 2.9
// counts those that are not there.
func (b *Broker) makeBucket(ctx context.Context, c jetstream.KeyValueConfig) error {
	if c.Replicas > 1 {
		switch stream, err := b.stream(ctx, c.Bucket); {
		case err == nil:
			is := stream.CachedInfo().Config
			// Even an update that changes nothing is a replicated write. On a slow cluster it times
			// out, and each new attempt of a starting controller slows the cluster further.
			if hasSettings(is, c) {
				return nil
			}
			c.Replicas, c.Storage = is.Replicas, is.Storage
		case !errors.Is(err, jetstream.ErrStreamNotFound):
			return err
		}
	}
	if err := b.mayRequest(); err != nil {
		return err
	}
	_, err := b.js().CreateOrUpdateKeyValue(ctx, c)
	return err
}

// hasSettings reports whether a bucket's stream has the settings that buckets asks for.
func hasSettings(is jetstream.StreamConfig, want jetstream.KeyValueConfig) bool {
	sameLimits := is.MaxMsgsPerSubject == int64(want.History) && is.MaxAge == want.TTL &&
		is.MaxMsgSize == cmp.Or(want.MaxValueSize, -1) && is.MaxBytes == cmp.Or(want.MaxBytes, -1)
	return sameLimits && is.AllowDirect && is.RePublish == nil
}
