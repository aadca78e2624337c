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

// Members is the list of members. Where an entry cannot be used, the one before
// it is put back. If there is none, somebody who is not known any more may hold a
// share: then the node counts as one that was heard a moment ago.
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
		m, err := member(b, e)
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

// member reads the entry of a node.
func member(b stored.Bucket, e kv.Entry) (wire.Member, error) {
	m, err := stored.Decode[wire.Member](b, e)
	if err == nil && (m.Node != e.Key || m.Incarnation == "") {
		err = fmt.Errorf("the entry belongs to node %.100q, process instance %.100q", m.Node, m.Incarnation)
	}
	if err == nil && m.Bounds != nil && !m.Bounds.Possible() {
		err = errors.New("its bounds are out of range")
	}
	return m, err
}

// restoreMember puts a node's entry back in the place of one that cannot be used.
func (s *Store) restoreMember(ctx context.Context, b stored.Bucket, e kv.Entry) (wire.Member, error) {
	m, ok, err := Load(ctx, s, b, e, member, Fallback{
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

// UnknownIncarnation is that of a node whose entry is lost. No process has it.
const UnknownIncarnation = "unknown"
