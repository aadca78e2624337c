package store

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// standbyOutlasts is the longest time after the end of a period for which its standby shares are used.
const standbyOutlasts = 25 * time.Hour

// DropDays removes the days that are older than usage.Days. It needs only their names.
func (s *Store) DropDays(ctx context.Context, now time.Time) error {
	b := s.buckets(wire.DaysBucket)
	dates, err := b.Keys(ctx)
	for _, date := range dates {
		if err == nil && usage.IsExpired(date, now) {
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
			record.End = record.End.Add(standbyOutlasts)
		}
		if record.End.Before(now) {
			err = errors.Join(err, b.Purge(ctx, e.Key, e.Seq))
		}
	}
	return err
}
