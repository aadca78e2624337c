package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// Members lists the nodes that may hold shares from earlier leaders. A damaged entry is replaced by its
// previous value. Without one, the node's share is unknown, so it counts as live a moment ago.
func (s *Store) Members(ctx context.Context) (all []wire.Member, err error) {
	b := s.bucket(wire.MembersBucket)
	entries, err := b.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	since, err := s.boundsSince(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		m, err := decodeMember(b, e)
		if errors.Is(err, wire.ErrVersion) {
			return nil, fmt.Errorf("the member %s: %w", e.Key, err)
		}
		if err != nil {
			m, err = s.restoreMember(ctx, b, e)
			if err != nil {
				return nil, err
			}
		}
		if since == 0 || m.Epoch < since {
			m.Bounds = nil
		}
		all = append(all, m)
	}
	return all, nil
}

// boundsSince is wire.Epoch.BoundsSince; 0 = no stored bounds can be trusted.
func (s *Store) boundsSince(ctx context.Context) (uint64, error) {
	b := s.bucket(wire.ConfigBucket)
	e, err := b.Get(ctx, wire.EpochKey)
	if errors.Is(err, kv.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	if m, damage := stored.Decode[wire.Epoch](b, e); damage == nil {
		return m.BoundsSince, nil
	}
	return 0, nil // configstore reports the damage
}

// decodeMember decodes and validates a node's entry.
func decodeMember(b stored.Bucket, e kv.Entry) (wire.Member, error) {
	m, err := stored.Decode[wire.Member](b, e)
	if err == nil && (m.Node != e.Key || m.Incarnation == "") {
		err = fmt.Errorf("the entry belongs to node %.100q, process instance %.100q", m.Node, m.Incarnation)
	}
	if err == nil && m.Bounds != nil && !m.Bounds.Possible() {
		err = errors.New("its bounds are out of range")
	}
	return m, err
}

// restoreMember replaces a node's damaged entry.
func (s *Store) restoreMember(ctx context.Context, b stored.Bucket, e kv.Entry) (wire.Member, error) {
	m, ok, err := Load(ctx, s, b, e, decodeMember, Fallback{
		Earlier: "the entry that was there before",
		None:    "the node may hold a share of the limits, until it is heard or its lease ends",
	})
	if err != nil {
		return m, err
	}
	m.Bounds = m.Bounds.Outdated()
	if !ok {
		m = wire.Member{Head: wire.Now(), Node: e.Key, Incarnation: UnknownIncarnation, State: status.Live, Time: time.Now().UTC().Round(0)}
	}
	_, err = b.Update(ctx, e.Key, wire.EncodeAt(b.Name, e.Key, m), e.Seq)
	return m, err
}

// UnknownIncarnation is the incarnation of a node whose entry is lost. No real process has it.
const UnknownIncarnation = "unknown"
