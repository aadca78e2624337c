package configstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// LastFile returns the configuration file as any controller last read it, for detecting edits; nil if
// none is known. The file copy (config.json) replaces a lost, damaged or outdated entry.
func (s *Store) LastFile(ctx context.Context) (config.File, error) {
	last, _, err := s.lastFile(ctx)
	return last.File, err
}

func (s *Store) lastFile(ctx context.Context) (last wire.LastFile, seq uint64, err error) {
	inFile := s.copy.held().LastFile
	e, err := s.opts.Bucket.Get(ctx, wire.LastFileKey)
	if errors.Is(err, kv.ErrNotFound) {
		return inFile, 0, nil
	}
	if err != nil {
		return inFile, 0, fmt.Errorf("configstore: %w", err)
	}
	last, problem := stored.Decode[wire.LastFile](s.bucket(), e)
	if problem != nil {
		s.tell(e.Key, e.Seq, problem, "the last configuration file of the file copy")
	}
	if problem != nil || inFile.Number > last.Number {
		return inFile, e.Seq, nil
	}
	return last, e.Seq, nil
}

// SetLastFile stores the file in the bucket and the file copy, unless it is unchanged.
func (s *Store) SetLastFile(ctx context.Context, file config.File) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	before, seq, err := s.lastFile(ctx)
	if err != nil {
		return err
	}
	if seq != 0 && bytes.Equal(before.File, file) {
		return nil
	}
	next := wire.LastFile{Head: wire.Now(), Number: before.Number + 1, File: file}
	return s.write(func(c *copied) { c.LastFile = next }, func() error { return s.putLastFile(ctx, next, seq) })
}

func (s *Store) putLastFile(ctx context.Context, last wire.LastFile, seq uint64) error {
	_, err := s.opts.Bucket.Update(ctx, wire.LastFileKey, wire.EncodeAt(wire.ConfigBucket, wire.LastFileKey, last), seq)
	return err
}

// restoreLastFile refills an empty entry from the file copy, for the other controllers.
func (s *Store) restoreLastFile(ctx context.Context) error {
	last, seq, err := s.lastFile(ctx)
	if err != nil || seq != 0 || last.File == nil {
		return err
	}
	err = s.putLastFile(ctx, last, 0)
	if errors.Is(err, kv.ErrConflict) {
		return nil
	}
	return err
}
