package configstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// Holds are the operators' orders to breakers, by provider, those whose time is up
// included. One that cannot be read is told as damage and replaced by what it was
// before, of the history or the file copy.
func (s *Store) Holds(ctx context.Context) (map[string]wire.Hold, error) {
	entries, err := s.opts.Bucket.List(ctx, wire.HoldKey("*"))
	if err != nil {
		return nil, fmt.Errorf("configstore: %w", err)
	}
	holds := map[string]wire.Hold{}
	for _, e := range entries {
		provider := strings.TrimPrefix(e.Key, wire.HoldKey(""))
		hold, err := stored.Decode[wire.Hold](s.bucket(), e)
		if errors.Is(err, wire.ErrVersion) {
			return nil, fmt.Errorf("configstore: the hold on %s: %w", provider, err)
		}
		if err != nil {
			var ok bool
			if hold, ok, err = s.restoreHold(ctx, provider, e, err); err != nil {
				return nil, err
			} else if !ok {
				continue
			}
		}
		holds[provider] = hold
	}
	return holds, nil
}

// restoreHold puts the hold on a provider back in the place of an entry that cannot
// be used; false if nobody knows it.
func (s *Store) restoreHold(ctx context.Context, provider string, e kv.Entry, problem error) (wire.Hold, bool, error) {
	hold, ok, err := stored.Before(ctx, s.bucket(), e.Key, stored.Decode[wire.Hold])
	if err != nil {
		return hold, false, fmt.Errorf("configstore: %w", err)
	}
	instead := "the hold that was there before"
	if !ok {
		hold, ok = s.copy.held().Holds[provider]
		instead = "the hold of the file copy"
	}
	if !ok {
		s.tell(e.Key, e.Seq, problem, "nothing: the breaker is not held")
		return hold, false, nil
	}
	s.tell(e.Key, e.Seq, problem, instead)
	_, err = s.opts.Bucket.Update(ctx, e.Key, wire.EncodeAt(wire.ConfigBucket, e.Key, hold), e.Seq)
	if errors.Is(err, kv.ErrConflict) { // somebody gave another order meanwhile
		return s.hold(ctx, provider)
	}
	return hold, true, unknown("restore the hold on "+provider, err)
}

// hold is the one on a provider; false if there is none that can be read.
func (s *Store) hold(ctx context.Context, provider string) (hold wire.Hold, ok bool, err error) {
	e, err := s.opts.Bucket.Get(ctx, wire.HoldKey(provider))
	if errors.Is(err, kv.ErrNotFound) {
		return hold, false, nil
	}
	if err != nil {
		return hold, false, fmt.Errorf("configstore: %w", err)
	}
	hold, err = stored.Decode[wire.Hold](s.bucket(), e)
	return hold, err == nil, nil
}

// SetHold replaces the hold on a provider's breaker.
func (s *Store) SetHold(ctx context.Context, provider string, hold wire.Hold) error {
	hold.Head = wire.Now()
	hold.Author, hold.Reason = clean(hold.Author), clean(hold.Reason)
	s.writing.Lock()
	defer s.writing.Unlock()
	err := s.write(func(c *copied) { c.Holds[provider] = hold }, func() error {
		key := wire.HoldKey(provider)
		_, err := s.opts.Bucket.Put(ctx, key, wire.EncodeAt(wire.ConfigBucket, key, hold))
		return err
	})
	return unknown("hold "+provider, err)
}

// DropHold ends a hold; none is fine.
func (s *Store) DropHold(ctx context.Context, provider string) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	err := s.write(func(c *copied) { delete(c.Holds, provider) },
		func() error { return s.opts.Bucket.Delete(ctx, wire.HoldKey(provider)) })
	return unknown("drop the hold on "+provider, err)
}

// EndHold ends the hold that was to end at until, and no other one: in the meantime
// an operator may have put another in its place.
func (s *Store) EndHold(ctx context.Context, provider string, until time.Time) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	e, err := s.opts.Bucket.Get(ctx, wire.HoldKey(provider))
	lost := errors.Is(err, kv.ErrNotFound) // by the bucket, which the file copy will fill again
	if err != nil && !lost {
		return fmt.Errorf("configstore: %w", err)
	}
	if !lost {
		if hold, err := stored.Decode[wire.Hold](s.bucket(), e); err != nil || !hold.Until.Equal(until) {
			return err
		}
	}
	err = s.write(func(c *copied) {
		if c.Holds[provider].Until.Equal(until) {
			delete(c.Holds, provider)
		}
	}, func() error {
		if lost {
			return nil
		}
		return s.opts.Bucket.DeleteAt(ctx, wire.HoldKey(provider), e.Seq)
	})
	if errors.Is(err, kv.ErrConflict) {
		return nil // another controller was faster
	}
	return unknown("end the hold on "+provider, err)
}

// restoreHolds puts the holds of the file copy into a bucket that has lost them. What
// the bucket has is newer.
func (s *Store) restoreHolds(ctx context.Context) error {
	s.writing.Lock() // an operator who ends one now must not see it come back
	defer s.writing.Unlock()
	for provider, hold := range s.copy.held().Holds {
		key := wire.HoldKey(provider)
		_, err := s.opts.Bucket.Create(ctx, key, wire.EncodeAt(wire.ConfigBucket, key, hold))
		if err != nil && !errors.Is(err, kv.ErrConflict) {
			return fmt.Errorf("configstore: cannot restore the hold on %s: %w", provider, err)
		}
	}
	return nil
}

// unknown says what a write without an answer means.
func unknown(doing string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kv.ErrUnavailable) {
		return fmt.Errorf("configstore: cannot %s: %w (%w)", doing, ErrUnknown, err)
	}
	return fmt.Errorf("configstore: cannot %s: %w", doing, err)
}
