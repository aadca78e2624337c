package store

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// OpenUsage continues the day.
func (s *Store) OpenUsage(ctx context.Context, members []wire.Member, rules usage.Rules) (*usage.Ledger, error) {
	now, b := time.Now(), s.bucket(wire.DaysBucket)
	var day wire.Day
	e, err := b.Get(ctx, usage.Date(now))
	if err == nil {
		day, err = s.day(ctx, b, e)
	} else if errors.Is(err, kv.ErrNotFound) {
		day, err = s.lastCounts(ctx, b)
	}
	if err != nil {
		return nil, err
	}
	known := make([]string, 0, len(members))
	for _, m := range members {
		known = append(known, m.Incarnation)
	}
	rules.Name(day.Usage)
	return usage.New(now, day, known), nil
}

// lastCounts is a day without usage, in which nodes go on from the counts of the newest stored day.
// If no day was ever stored, no leader has counted anything of them.
func (s *Store) lastCounts(ctx context.Context, b stored.Bucket) (wire.Day, error) {
	entries, err := b.List(ctx, ">")
	if err != nil || len(entries) == 0 {
		return wire.Day{Counted: map[string][]wire.Usage{}}, err
	}
	newest := slices.MaxFunc(entries, func(a, b kv.Entry) int { return strings.Compare(a.Key, b.Key) })
	day, err := s.day(ctx, b, newest)
	day.Usage, day.Callers, day.Methods = nil, nil, nil
	return day, err
}

// day reads what is stored of a day, or what was there before if that cannot be used.
func (s *Store) day(ctx context.Context, b stored.Bucket, e kv.Entry) (wire.Day, error) {
	day, _, err := Load(ctx, s, b, e, stored.Decode[wire.Day], Fallback{Earlier: "the previously stored usage of that day"})
	return day, err
}

// WriteUsage stores the days that have changed. A failure is logged, and the next call retries.
func (s *Store) WriteUsage(ctx context.Context, ledger *usage.Ledger, epoch uint64) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	b := s.bucket(wire.DaysBucket)
	days, done := ledger.Changed()
	for _, date := range slices.Sorted(maps.Keys(days)) {
		day := days[date]
		day.Head, day.Epoch = wire.Now(), epoch
		err := stored.Replace(ctx, b, date, wire.EncodeAt(b.Name, date, day), func(there wire.Day) bool { return there.Epoch > epoch })
		if err != nil {
			s.log.Warn("the usage of accounts cannot be stored; retrying", "date", date, "error", err.Error())
			return
		}
		done(date)
	}
}

// NameRules migrates days that know cost rules by index only, before an edit moves the rules.
func (s *Store) NameRules(ctx context.Context, rules usage.Rules) error {
	b := s.bucket(wire.DaysBucket)
	all, err := b.List(ctx, ">")
	for _, e := range all {
		if day, unreadable := stored.Decode[wire.Day](b, e); unreadable == nil && rules.Name(day.Usage) {
			if _, err := b.Update(ctx, e.Key, wire.EncodeAt(b.Name, e.Key, day), e.Seq); err != nil {
				return err
			}
		}
	}
	return err
}

// DropDays deletes what is older than usage.Days.
func (s *Store) DropDays(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	b := s.bucket(wire.DaysBucket)
	all, err := b.List(ctx, ">")
	oldest := usage.Date(now.AddDate(0, 0, -usage.Days))
	for _, e := range all {
		if e.Key < oldest {
			err = errors.Join(err, b.DeleteAt(ctx, e.Key, e.Seq))
		}
	}
	return err
}

// Days are the wanted ones, with what is not stored yet.
func (s *Store) Days(ctx context.Context, ledger *usage.Ledger, wanted func(date string) bool) (map[string]wire.Day, error) {
	bucket := s.bucket(wire.DaysBucket)
	all, err := bucket.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	days := map[string]wire.Day{}
	for _, e := range all {
		if !wanted(e.Key) {
			continue
		}
		day, err := s.day(ctx, bucket, e)
		if err != nil {
			return nil, err
		}
		days[e.Key] = wire.Day{Usage: day.Usage, Callers: day.Callers, Methods: day.Methods}
	}
	for date, recent := range ledger.Recent() {
		if wanted(date) {
			days[date] = recent
		}
	}
	return days, nil
}
