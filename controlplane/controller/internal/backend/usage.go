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
	doc := b.Parts.Usage.Document()
	sums := usage.NewSums(q, doc)
	if from, until := q.Earlier(doc); from < until {
		total, err := b.Store.Total(ctx, b.Parts.Usage, from, until, q.Now)
		if err != nil {
			return nil, foreseen(err)
		}
		sums.Add(from, total)
	}
	detail := store.OnlyUsage
	if q.NeedsCallers() {
		detail = store.WithCallers
	}
	if err := b.Store.Days(ctx, b.Parts.Usage, detail, q.Needs, sums.Add); err != nil {
		return nil, foreseen(err)
	}
	return sums.Rows(), nil
}
