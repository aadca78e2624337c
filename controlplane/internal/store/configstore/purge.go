package configstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// Purges are the last purges of the cache, oldest first. A list that cannot be read
// is replaced by the one before it. Where there is none, a new one is begun with a
// purge of everything: nobody knows which purges were lost with the old one.
func (s *Store) Purges(ctx context.Context) ([]wire.Purge, error) {
	for range tries {
		list, seq, intact, err := s.purges(ctx)
		if err != nil || intact && len(list) > 0 {
			return list, err
		}
		if len(list) == 0 {
			return s.AddPurge(ctx, wire.Purge{Author: "controller", Reason: "a new list"})
		}
		if err = s.storePurges(ctx, list, seq); !errors.Is(err, kv.ErrConflict) {
			return list, unknown("restore the purges", err)
		}
	}
	return nil, fmt.Errorf("configstore: cannot restore the purges: %w", kv.ErrConflict)
}

// AddPurge gives a purge its id and time and stores it. It returns the list, of
// which it is the last one.
func (s *Store) AddPurge(ctx context.Context, p wire.Purge) ([]wire.Purge, error) {
	p.ID, p.Time = rand.Text()[:idLength], s.opts.Now().UTC().Round(0)
	p.Author, p.Reason = clean(p.Author), clean(p.Reason)
	for range tries {
		list, seq, _, err := s.purges(ctx)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
		list = list[max(0, len(list)-wire.MaxPurges):]
		if err = s.storePurges(ctx, list, seq); err == nil {
			return list, nil
		}
		if !errors.Is(err, kv.ErrConflict) {
			return nil, unknown("store a purge", err)
		}
	}
	return nil, fmt.Errorf("configstore: cannot store a purge: %w", kv.ErrConflict)
}

func (s *Store) storePurges(ctx context.Context, list []wire.Purge, seq uint64) error {
	value := wire.EncodeAt(wire.ConfigBucket, wire.PurgesKey, wire.Purges{Head: wire.Now(), Last: list})
	_, err := s.opts.Bucket.Update(ctx, wire.PurgesKey, value, seq)
	return err
}

// idLength is that of a purge's id, which is unique: 65 random bits.
const idLength = 13

// purges is the list in the bucket, or the one before it if that is not intact;
// empty where there is none. Compare-and-set begins at seq.
func (s *Store) purges(ctx context.Context) (list []wire.Purge, seq uint64, intact bool, err error) {
	e, err := s.opts.Bucket.Get(ctx, wire.PurgesKey)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, 0, true, nil
	}
	if err != nil {
		return nil, 0, false, fmt.Errorf("configstore: %w", err)
	}
	m, problem := stored.Decode[wire.Purges](s.bucket(), e)
	if errors.Is(problem, wire.ErrVersion) {
		return nil, 0, false, fmt.Errorf("configstore: the purges: %w", problem)
	}
	if problem == nil {
		return m.Last, e.Seq, true, nil
	}
	m, ok, err := stored.Before(ctx, s.bucket(), wire.PurgesKey, stored.Decode[wire.Purges])
	if err != nil {
		return nil, 0, false, fmt.Errorf("configstore: %w", err)
	}
	instead := "the list that was there before"
	if !ok {
		instead = "a new list: all caches are cleared"
	}
	s.tell(wire.PurgesKey, e.Seq, problem, instead)
	return m.Last, e.Seq, false, nil
}
