package configstore

import (
	"context"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// bucket is the store's, with what is known of its values.
func (s *Store) bucket() stored.Bucket {
	return stored.Bucket{Bucket: s.opts.Bucket, Name: wire.ConfigBucket, Named: s.Named()}
}

// Named reports whether all values of the control plane's buckets name their keys:
// then one without a name has been put there by somebody else.
func (s *Store) Named() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.named
}

// NameAll makes sure that all values name their keys, in the store's bucket and in
// others. Only a leader may call it, and NextEpoch afterwards: an epoch with a name
// says that it is done. The first release wrote no names, and where it is put back
// in place for a while, it begins an epoch without one.
func (s *Store) NameAll(ctx context.Context, others ...stored.Bucket) error {
	if err := s.lookForNames(ctx); err != nil || s.Named() {
		return err
	}
	for _, b := range append(others, s.bucket()) {
		if err := stored.NameAll(ctx, b); err != nil {
			return fmt.Errorf("configstore: cannot add key names to the entries of %s: %w", b.Name, err)
		}
	}
	return nil
}

// lookForNames finds out whether the store is Named. An epoch without a name must be
// later than the one in the file copy, or it is an old one that was put back.
func (s *Store) lookForNames(ctx context.Context) error {
	kept := s.copy.held()
	named := kept.Named
	e, err := s.opts.Bucket.Get(ctx, wire.EpochKey)
	if err == nil {
		var now wire.Epoch
		now, err = wire.DecodeAt[wire.Epoch](wire.ConfigBucket, wire.EpochKey, e.Value)
		switch {
		case err == nil:
			named = true
		case errors.Is(err, wire.ErrUnnamed) && now.Epoch > kept.Epoch:
			named = false
		}
	} else if !errors.Is(err, kv.ErrNotFound) {
		return fmt.Errorf("configstore: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.named = named
	return nil
}
