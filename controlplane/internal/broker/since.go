package broker

import (
	"context"

	"apiproxy.internal/controlplane/internal/kv"
)

// ListSince implements kv.Bucket. It reads only the later writes if they are few, and if the bucket
// still has the write at since. Otherwise it lists all keys.
func (k *Bucket) ListSince(ctx context.Context, since kv.Position) ([]kv.Entry, kv.Position, error) {
	info, err := k.info(ctx)
	if err != nil {
		return nil, since, k.failure("read", ">", err)
	}
	last := kv.Position{Seq: info.State.LastSeq, Time: info.State.LastTime}
	// A list reads several keys at a time, and writes are read one by one.
	if since.Seq > 0 && since.Seq <= last.Seq && last.Seq-since.Seq <= info.State.NumSubjects/4 {
		if entries, ok := k.between(ctx, since, last.Seq); ok {
			return entries, last, nil
		}
	}
	entries, err := k.List(ctx, ">")
	return entries, last, err
}

// between returns the values that were written after since and up to last. It reports false if a
// read fails or the write at since is gone.
func (k *Bucket) between(ctx context.Context, since kv.Position, last uint64) (entries []kv.Entry, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	m, err := k.after(ctx, k.subject(">"), since.Seq-1)
	if err != nil || m.Sequence != since.Seq || !m.Time.Equal(since.Time) {
		return nil, false
	}
	for m.Sequence < last {
		m, err = k.after(ctx, k.subject(">"), m.Sequence)
		if err != nil {
			return nil, false
		}
		if e := k.entry(m); !e.Deleted {
			entries = append(entries, e)
		}
	}
	return entries, true
}
