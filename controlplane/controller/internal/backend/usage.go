package backend

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/store"
	"apiproxy.internal/controlplane/internal/usage"
)

// Usage sums up what was used of accounts from one date to another.
func (b *Backend) Usage(ctx context.Context, q usage.Query) ([]usage.Row, error) {
	q.Now = time.Now()
	doc := b.usage.Document()
	sums := usage.NewSums(q, doc)
	if from, until := q.Earlier(doc); from < until {
		total, err := b.store.Total(ctx, b.usage, from, until, q.Now)
		if err != nil {
			return nil, foreseen(err)
		}
		sums.Add(from, total)
	}
	detail := store.OnlyUsage
	if q.NeedsCallers() {
		detail = store.WithCallers
	}
	if err := b.store.Days(ctx, b.usage, detail, q.Needs, sums.Add); err != nil {
		return nil, foreseen(err)
	}
	return sums.Rows(), nil
}
