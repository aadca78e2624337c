package backend

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// Usage sums up what was used of accounts from one date to another.
func (b *Backend) Usage(ctx context.Context, q usage.Query) ([]usage.Row, error) {
	q.Now = time.Now()
	doc := b.usage.Document()
	sums := usage.NewSums(q, doc)
	if from, until := q.Earlier(doc); from < until {
		total, err := b.totalOf(ctx, from, until)
		if err != nil {
			return nil, foreseen(err)
		}
		sums.Add(from, total)
	}
	if err := b.store.Days(ctx, b.usage, q.Needs, sums.Add); err != nil {
		return nil, foreseen(err)
	}
	return sums.Rows(), nil
}

// pastUsage is the total of a range of days that have ended, and so no longer change.
type pastUsage struct {
	from, until string
	total       wire.Day
}

// totalOf remembers its last result, so that only the first query of a day reads the whole month.
func (b *Backend) totalOf(ctx context.Context, from, until string) (wire.Day, error) {
	if past := b.pastUsage.Load(); past != nil && past.from == from && past.until == until {
		return past.total, nil
	}
	total := usage.NewTotal()
	if err := b.store.Days(ctx, b.usage, func(date string) bool { return date >= from && date < until }, total.Add); err != nil {
		return wire.Day{}, err
	}
	past := &pastUsage{from, until, total.Day()}
	b.pastUsage.Store(past)
	return past.total, nil
}
