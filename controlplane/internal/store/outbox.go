package store

import (
	"context"
	"errors"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// Outbox reads the notifications, which must survive a change of leader. A damaged entry is reported, with
// the Fallback's text, and replaced by its previous value. Without one the outbox is empty.
func (s *Store) Outbox(ctx context.Context) (wire.Outbox, error) {
	b := s.bucket(wire.ConfigBucket)
	e, err := b.Get(ctx, wire.OutboxKey)
	var found wire.Outbox
	if err == nil {
		found, _, err = Load(ctx, s, b, e, stored.Decode[wire.Outbox], Fallback{Earlier: "the notifications that were stored before"})
	}
	if errors.Is(err, kv.ErrNotFound) {
		return wire.Outbox{}, nil
	}
	return found, err
}

// WriteOutbox stores the notifications, unless a later leader has stored its own.
func (s *Store) WriteOutbox(ctx context.Context, o wire.Outbox, epoch uint64) error {
	b := s.bucket(wire.ConfigBucket)
	o.Head, o.Epoch = wire.Now(), epoch
	later := func(there wire.Outbox) bool { return there.Epoch > epoch }
	return stored.Replace(ctx, b, wire.OutboxKey, wire.EncodeAt(b.Name, wire.OutboxKey, o), later)
}
