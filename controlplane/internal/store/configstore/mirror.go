package configstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// Copy brings the configuration and the commands in the file copy up to what the bucket has,
// where that can be used. A failure is logged.
func (s *Store) Copy(ctx context.Context) {
	if err := s.copyConfig(ctx); err != nil {
		s.opts.Log.Error("the file copy of the configuration is not up to date", "error", err)
	}
}

// Mirror is Copy for what another controller has stored.
func (s *Store) Mirror(ctx context.Context) error {
	if err := s.lookForNames(ctx); err != nil {
		return err
	}
	if err := s.copyConfig(ctx); !errors.Is(err, kv.ErrNotFound) {
		return err
	}
	return nil
}

func (s *Store) copyConfig(ctx context.Context) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	e, err := s.opts.Bucket.Get(ctx, wire.ConfigKey)
	if err != nil {
		return err
	}
	entry, err := stored.Decode[wire.ConfigEntry](s.bucket(), e)
	if err != nil {
		return err
	}
	held := s.copy.held()
	if entry.Revision < held.Revision {
		return nil // the bucket has lost data, and this copy may be all that is left
	}
	if entry.Revision > held.Revision {
		if _, unusable := published(entry); unusable != nil {
			entry = held.ConfigEntry
		}
	}
	holds, err := s.Holds(ctx)
	if err != nil {
		return err
	}
	closures, err := s.Closures(ctx)
	if err != nil {
		return err
	}
	epoch, _, err := s.epoch(ctx)
	if err != nil {
		return err
	}
	named := s.Named()
	return s.write(func(c *copied) {
		c.Holds = holds
		if entry.Revision > c.Revision {
			c.ConfigEntry = entry
		}
		if closures.Compare(c.Closures.Generation) > 0 {
			c.Closures = closures
		}
		if named && epoch.Epoch > c.Epoch { // see lookForNames for the others
			c.Epoch, c.Cluster, c.Named = epoch.Epoch, epoch.Cluster, true
		}
	}, func() error { return nil })
}

func (s *Store) periods() stored.Bucket {
	return stored.Bucket{Bucket: s.opts.Periods, Name: wire.PeriodsBucket, Named: true}
}

// isLater reports whether a was written after b.
func isLater(a, b quota.PeriodRecord) bool {
	return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Reserved, b.Reserved)) > 0 || a.Writer == b.Writer && a.Write > b.Write
}

// MirrorPeriods brings the totals in the file copy up to what the bucket has.
func (s *Store) MirrorPeriods(ctx context.Context) error {
	entries, err := s.periods().List(ctx, ">")
	if err != nil || len(entries) == 0 {
		return err
	}
	return s.write(func(c *copied) {
		all := make(map[string]quota.PeriodRecord, len(entries))
		maps.Copy(all, c.Periods)
		for _, e := range entries {
			if m, err := stored.Decode[wire.Period](s.periods(), e); err == nil && !isLater(all[e.Key], m.PeriodRecord) {
				all[e.Key] = m.PeriodRecord
			}
		}
		maps.DeleteFunc(all, func(_ string, r quota.PeriodRecord) bool { return r.End.Before(s.opts.Now()) })
		c.Periods = all
	}, func() error { return nil })
}

// restorePeriods puts the totals of the file copy into a bucket that has older ones, or none.
func (s *Store) restorePeriods(ctx context.Context) error {
	for window, r := range s.copy.held().Periods {
		value := wire.EncodeAt(wire.PeriodsBucket, window, wire.Period{Head: wire.Now(), PeriodRecord: r})
		err := stored.Replace(ctx, s.periods(), window, value, func(there wire.Period) bool { return !isLater(r, there.PeriodRecord) })
		if err != nil && !errors.Is(err, stored.ErrLater) {
			return fmt.Errorf("configstore: cannot restore the total of %s: %w", window, err)
		}
	}
	return nil
}
