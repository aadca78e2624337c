package stored

import (
	"context"
	"errors"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/wire"
)

// What a leader wants stored waits in a queue. A process that stood still in between
// may find that another one leads by now and that its own messages are old. Its lock
// tells it so within a second; until then nothing that a later leader has stored may be
// changed.

// ErrLater: what is stored is a later leader's.
var ErrLater = errors.New("a newer leader has overwritten the entry; this controller is no longer the leader")

// Replace stores a value, unless what is there is later by the word of its message.
// What cannot be read is replaced.
func Replace[T any, P wire.Stored[T]](ctx context.Context, b Bucket, key string, value []byte, later func(stored T) bool) error {
	return change[T, P](ctx, b, key, later, func(seq uint64) error {
		_, err := b.Update(ctx, key, value, seq)
		return err
	})
}

// Drop removes a key without leaving a mark, unless what is there is later. A value that is
// written meanwhile stays.
func Drop[T any, P wire.Stored[T]](ctx context.Context, b Bucket, key string, later func(stored T) bool) error {
	return change[T, P](ctx, b, key, later, func(seq uint64) error {
		if seq == 0 {
			return nil
		}
		return b.Purge(ctx, key, seq)
	})
}

// change does something to a key that has a given sequence, 0 if it does not exist,
// again and again while others are faster.
func change[T any, P wire.Stored[T]](ctx context.Context, b Bucket, key string, later func(T) bool, do func(seq uint64) error) error {
	for {
		e, err := b.Get(ctx, key)
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			return err
		}
		if m, unreadable := Decode[T, P](b, e); err == nil && unreadable == nil && later(m) {
			return ErrLater
		}
		if err = do(e.Seq); !errors.Is(err, kv.ErrConflict) || ctx.Err() != nil {
			return err
		}
	}
}
