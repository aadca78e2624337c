package broker

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/wire"
)

const (
	// manyMembers is the number of keys above which one request for each takes longer than a scan.
	manyMembers = 1000
	// scanAttempts is how often a scan is begun before each key is read instead.
	scanAttempts = 3
	// purgeStep is how many messages Compact removes at a time. Writes wait during a step.
	purgeStep = 20_000
)

// Purge implements kv.Bucket.
func (k *Bucket) Purge(ctx context.Context, key string, seq uint64) error {
	opts := []jetstream.StreamPurgeOpt{jetstream.WithPurgeSubject(k.subject(key))}
	if seq != 0 {
		opts = append(opts, jetstream.WithPurgeSequence(seq+1))
	}
	return k.failure("purge", key, k.purge(ctx, opts...))
}

func (k *Bucket) purge(ctx context.Context, opts ...jetstream.StreamPurgeOpt) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	_, err := answered(ctx, k, func(ctx context.Context, stream jetstream.Stream) (any, error) {
		return nil, stream.Purge(ctx, opts...)
	})
	return err
}

// Compact removes all deletion marks, if there are any, and with them the history of all keys.
// A purge of each key would wait for the disk each time. So Compact writes the current values
// again, and then cuts off the older messages. It can be interrupted, and others may write meanwhile.
func (k *Bucket) Compact(ctx context.Context) error {
	before, err := k.info(ctx)
	if err != nil {
		return k.failure("read", ">", err)
	}
	current, err := k.List(ctx, ">")
	if err != nil || uint64(len(current)) >= before.State.NumSubjects {
		return err
	}
	for _, e := range current {
		// After a conflict the key has a newer message, which the cut does not reach.
		if _, err := k.Update(ctx, e.Key, e.Value, e.Seq); err != nil && !errors.Is(err, kv.ErrConflict) {
			return err
		}
	}
	for seq := before.State.FirstSeq; seq <= before.State.LastSeq; {
		seq = min(seq+purgeStep, before.State.LastSeq+1)
		if err := k.purge(ctx, jetstream.WithPurgeSequence(seq)); err != nil {
			return k.failure("purge", ">", err)
		}
	}
	return nil
}

// candidates lists the keys that match and may have a value. Releases up to 0.6.0 left a mark for
// each node that ever ran, and a leader has to start before it can remove them.
func (k *Bucket) candidates(ctx context.Context, pattern string) ([]string, error) {
	if k.name != wire.MembersBucket {
		return k.keys(ctx, pattern)
	}
	info, err := k.info(ctx)
	if err != nil {
		return nil, err
	}
	if info.State.NumSubjects > manyMembers {
		keys, err := k.scan(ctx, pattern)
		// In a cluster, a new consumer sometimes delivers nothing. Another scan is far quicker than the fallback.
		for attempt := 1; attempt < scanAttempts && errors.Is(err, kv.ErrUnavailable) && ctx.Err() == nil; attempt++ {
			keys, err = k.scan(ctx, pattern)
		}
		if err == nil {
			return keys, nil
		}
		k.b.log.Warn("the list of nodes cannot be scanned; reading each entry instead", "error", err.Error())
	}
	return k.keys(ctx, pattern)
}

// scan lists the keys that have a value, from a stream of headers. It has no time limit of its own
// while headers arrive.
func (k *Bucket) scan(ctx context.Context, pattern string) ([]string, error) {
	live := map[string]bool{}
	var seq uint64
	note := func(e kv.Entry) error {
		seq = e.Seq
		live[e.Key] = true
		if e.Deleted {
			delete(live, e.Key)
		}
		return nil
	}
	creating, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	consumer, err := k.b.js().CreateConsumer(creating, wire.Stream(k.name), jetstream.ConsumerConfig{
		FilterSubject: k.subject(pattern), DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, HeadersOnly: true,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: answerTimeout,
	})
	if err != nil {
		return nil, err
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(2000))
	if err != nil {
		return nil, err
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for pending, delivered := consumer.CachedInfo().NumPending, uint64(0); pending > 0; {
		m, err := messages.Next(jetstream.NextMaxWait(answerTimeout))
		if err != nil {
			return nil, errors.Join(kv.ErrUnavailable, err)
		}
		delivered++
		meta, err := m.Metadata()
		if err != nil || meta.Sequence.Consumer != delivered { // A lost header could hide a node.
			return nil, errors.Join(kv.ErrUnavailable, err)
		}
		pending = meta.NumPending
		_ = note(k.entry(&jetstream.RawStreamMsg{Subject: m.Subject(), Header: m.Headers(), Sequence: meta.Sequence.Stream}))
	}
	// The consumer may have read a replica that is behind.
	err = k.each(ctx, pattern, seq, note)
	return slices.Collect(maps.Keys(live)), err
}
