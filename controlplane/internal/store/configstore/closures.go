package configstore

import (
	"context"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// Closures are the accounts, keys, windows and nodes that are out of use. A value that cannot
// be read is replaced by the newer of the one before it and the file copy's.
func (s *Store) Closures(ctx context.Context) (wire.StoredClosures, error) {
	held := s.copy.held().Closures
	e, err := s.opts.Bucket.Get(ctx, wire.ClosuresKey)
	if errors.Is(err, kv.ErrNotFound) {
		return held, nil
	}
	if err != nil {
		return held, fmt.Errorf("configstore: %w", err)
	}
	m, problem := stored.Decode[wire.StoredClosures](s.bucket(), e)
	if errors.Is(problem, wire.ErrVersion) {
		return m, fmt.Errorf("configstore: the closures: %w", problem)
	}
	if problem == nil {
		return m, nil
	}
	s.tell(e.Key, e.Seq, problem, "what was closed before, and what the nodes know")
	m, _, err = stored.Before(ctx, s.bucket(), e.Key, stored.Decode[wire.StoredClosures])
	if held.Compare(m.Generation) > 0 {
		m = held
	}
	return m, err
}

// SetClosures stores them in the bucket and the file copy, unless a later leader has stored
// its own: stored.ErrLater.
func (s *Store) SetClosures(ctx context.Context, all wire.StoredClosures) error {
	return s.write(func(c *copied) { c.Closures = all }, func() error { return s.putClosures(ctx, all) })
}

func (s *Store) putClosures(ctx context.Context, all wire.StoredClosures) error {
	return stored.Replace(ctx, s.bucket(), wire.ClosuresKey, wire.EncodeAt(wire.ConfigBucket, wire.ClosuresKey, all),
		func(there wire.StoredClosures) bool { return there.Compare(all.Generation) > 0 })
}

// restoreClosures puts those of the file copy into a bucket that has older ones, or none.
func (s *Store) restoreClosures(ctx context.Context) error {
	if held := s.copy.held().Closures; len(held.Closures) > 0 {
		if err := s.putClosures(ctx, held); !errors.Is(err, stored.ErrLater) {
			return err
		}
	}
	return nil
}
