package configstore

import (
	"context"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// Closures reads which accounts, keys, windows and nodes are suspended. A damaged entry is replaced by
// its previous value or the file copy (config.json), whichever is newer.
func (s *Store) Closures(ctx context.Context) (wire.StoredClosures, error) {
	inFile := s.copy.held().Closures
	e, err := s.opts.Bucket.Get(ctx, wire.ClosuresKey)
	if errors.Is(err, kv.ErrNotFound) {
		return inFile, nil
	}
	if err != nil {
		return inFile, fmt.Errorf("configstore: %w", err)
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
	if inFile.Compare(m.Generation) > 0 {
		m = inFile
	}
	return m, err
}

// SetClosures writes to the bucket and the file copy. It returns stored.ErrLater if a later leader has
// stored closures.
func (s *Store) SetClosures(ctx context.Context, all wire.StoredClosures) error {
	return s.write(func(c *copied) { c.Closures = all }, func() error { return s.putClosures(ctx, all) })
}

func (s *Store) putClosures(ctx context.Context, all wire.StoredClosures) error {
	return stored.Replace(ctx, s.bucket(), wire.ClosuresKey, wire.EncodeAt(wire.ConfigBucket, wire.ClosuresKey, all),
		func(existing wire.StoredClosures) bool { return existing.Compare(all.Generation) > 0 })
}

// restoreClosures writes the file copy's closures to a bucket that has older ones, or none.
func (s *Store) restoreClosures(ctx context.Context) error {
	if inFile := s.copy.held().Closures; len(inFile.Closures) > 0 {
		if err := s.putClosures(ctx, inFile); !errors.Is(err, stored.ErrLater) {
			return err
		}
	}
	return nil
}
