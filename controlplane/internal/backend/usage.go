package backend

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
)

// Usage sums up what was used of accounts from one date to another.
func (b *Backend) Usage(ctx context.Context, q usage.Query) ([]usage.Row, error) {
	q.Now = time.Now()
	days, err := b.store.Days(ctx, b.usage, q.Needs)
	if err != nil {
		return nil, foreseen(err)
	}
	return usage.Table(q, days, b.usage.Document()), nil
}
