package store

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// The store would grow without bound unless obsolete entries were removed.

// standbyGrace is the longest that nodes use a period's standby shares after its end.
const standbyGrace = 25 * time.Hour

// DropDays removes the days that are older than usage.Days. It needs only their names.
func (s *Store) DropDays(ctx context.Context, now time.Time) error {
	b := s.buckets(wire.DaysBucket)
	dates, err := b.Keys(ctx)
	for _, date := range dates {
		if err == nil && date != totalKey && usage.IsExpired(date, now) {
			err = b.Purge(ctx, date, 0)
		}
	}
	return err
}

// DropPeriods removes the totals of budgets and accounts that doc no longer has, once their period
// has ended. Until then, putting a window back must not refill it.
func (s *Store) DropPeriods(ctx context.Context, now time.Time, doc *config.Document) error {
	configured := map[string]bool{}
	for _, w := range doc.Windows() {
		configured[w.Name] = true
	}
	b := s.bucket(wire.PeriodsBucket)
	entries, err := b.List(ctx, ">")
	for _, e := range entries {
		record, damage := stored.Decode[wire.Period](b, e)
		if configured[e.Key] || damage != nil || record.End.IsZero() {
			continue
		}
		if record.Promises != nil {
			record.End = record.End.Add(standbyGrace)
		}
		if record.End.Before(now) {
			err = errors.Join(err, b.Purge(ctx, e.Key, e.Seq))
		}
	}
	return err
}

// DropBreakers removes the breakers of upstreams that doc no longer has, and the tombstones of ended
// holds (manual trips). It keeps entries written after the given time: doc may be older than they are,
// and followers learn from a tombstone that a hold has ended.
func (s *Store) DropBreakers(ctx context.Context, before time.Time, doc *config.Document) error {
	breakers, commands, upstreams := s.buckets(wire.BreakerBucket), s.buckets(wire.ConfigBucket), doc.Upstreams()
	entries, errList := breakers.List(ctx, ">")
	keys, errKeys := commands.Keys(ctx)
	errs := []error{errList, errKeys}
	for _, e := range entries {
		if e.Time.Before(before) && !slices.ContainsFunc(upstreams, func(u config.Upstream) bool { return u.Name == e.Key }) {
			errs = append(errs, breakers.Purge(ctx, e.Key, e.Seq))
		}
	}
	for _, key := range keys {
		if !strings.HasPrefix(key, wire.HoldKey("")) {
			continue
		}
		history, err := commands.History(ctx, key)
		if last := len(history) - 1; err == nil && last >= 0 && history[last].Deleted && history[last].Time.Before(before) {
			err = commands.Purge(ctx, key, history[last].Seq)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
