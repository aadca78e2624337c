package store

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// A forecast needs the month's usage, and reading every day is slow. So the sum of finished days is
// cached.

// totalKey is the key of a storedTotal in the bucket of days. It sorts before all dates, so releases
// up to 0.6.0 delete it as an expired day.
const totalKey = "0-total"

// storedTotal is the sum of the month's days before yesterday, which no longer change.
type storedTotal struct {
	wire.Day
	From  string `json:"from"`
	Until string `json:"until"`
}

// Total adds up the days in [from, until), continuing the cached sum. A missing or damaged sum is
// computed again.
func (s *Store) Total(ctx context.Context, ledger *usage.Ledger, from, until string, now time.Time) (wire.Day, error) {
	b := s.bucket(wire.DaysBucket)
	e, _ := b.Get(ctx, totalKey) // After an error the entry is empty, and cannot be decoded.
	known, unreadable := stored.Decode[storedTotal](b, e)
	if unreadable != nil || known.From != from || known.Until > until {
		known = storedTotal{From: from, Until: from}
	}
	if known.Until >= until {
		return known.Day, nil
	}
	total := usage.NewTotal()
	total.Add(from, known.Day)
	if err := s.Days(ctx, ledger, WithCallers, func(date string) bool { return date >= known.Until && date < until }, total.Add); err != nil {
		return wire.Day{}, err
	}
	known.Day, known.Until = total.Day(), until
	if until == usage.Date(now.UTC().AddDate(0, 0, -1)) && len(known.Usage) > 0 {
		known.Head = wire.Now()
		_, _ = b.Put(ctx, totalKey, wire.EncodeAt(b.Name, totalKey, known)) // It only saves time.
	}
	return known.Day, nil
}
