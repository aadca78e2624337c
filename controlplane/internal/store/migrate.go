package store

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// These steps for the data of older releases do not run with those of configstore.Open. Each controller has
// its own credits.json, and may never lead. And rewriting a year of days must not delay a takeover.

const creditsFormat = 1

func creditsPath(dataDir string) string { return filepath.Join(dataDir, "credits.json") }

// ReturnCredits recovers the unspent units in credits.json, which releases up to 0.5.0 wrote if they
// stopped without a store. It returns them to the periods' records. It needs no lock, and is idempotent.
func ReturnCredits(ctx context.Context, dataDir string, periods kv.Bucket, log *slog.Logger) error {
	var credits map[string]period.Credit
	err := durable.Read(creditsPath(dataDir), &credits, creditsFormat)
	if errors.Is(err, durable.ErrNewerFormat) {
		return err
	}
	if fault := durable.Inaccessible(err); fault != nil {
		return fault
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		// A credit that was decoded only in part would return units that are spent.
		credits = nil
		// A credit is part of the units reserved in advance, which are normally at most 0.2 % of the limit.
		log.Warn("up to 0.2 % of each period is lost: the record of unspent units cannot be read", "error", err.Error())
	}
	b := stored.Bucket{Bucket: periods, Name: wire.PeriodsBucket}
	for window, credit := range credits {
		entries, err := b.History(ctx, window)
		if err != nil {
			return err
		}
		history := make([]quota.PeriodRecord, len(entries))
		for i, e := range entries {
			m, _ := stored.Decode[wire.Period](b, e) // An unreadable entry is zero, and Apply searches no further back.
			history[i] = m.PeriodRecord
		}
		if r, ok := credit.Apply(history); ok {
			value := wire.EncodeAt(b.Name, window, wire.Period{Head: wire.Now(), PeriodRecord: r})
			if _, err := b.Update(ctx, window, value, entries[len(entries)-1].Seq); err != nil {
				return err
			}
		}
	}
	_ = os.Remove(creditsPath(dataDir))
	return nil
}

// NameRules adds names to days that identify cost rules by index only, before an edit reorders the rules.
// Such days are the oldest or, after a rollback, the newest. So the days between are read only if one of
// the two ends needs names.
func (s *Store) NameRules(ctx context.Context, rules usage.Rules) error {
	b := s.bucket(wire.DaysBucket)
	dates, err := b.Keys(ctx)
	dates = slices.DeleteFunc(dates, func(date string) bool { return usage.IsExpired(date, time.Now()) })
	if err != nil || len(dates) == 0 {
		return err
	}
	oldest, _, errOldest := withNames(ctx, b, dates[0], rules)
	newest, _, errNewest := withNames(ctx, b, dates[len(dates)-1], rules)
	if oldest == nil && newest == nil {
		return errors.Join(errOldest, errNewest)
	}
	for _, date := range slices.Backward(dates) { // The oldest is last, so the next leader resumes.
		value, seq, err := withNames(ctx, b, date, rules)
		if value != nil {
			_, err = b.Update(ctx, date, value, seq)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withNames returns an encoded day with the names of its rules, and the sequence number that it replaces.
// The value is nil if nothing changes.
func withNames(ctx context.Context, b stored.Bucket, date string, rules usage.Rules) ([]byte, uint64, error) {
	e, err := b.Get(ctx, date)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return nil, 0, err
	}
	if day, unreadable := stored.Decode[wire.Day](b, e); unreadable == nil && rules.Name(day.Usage) {
		return wire.EncodeAt(b.Name, date, day), e.Seq, nil
	}
	return nil, 0, nil
}
