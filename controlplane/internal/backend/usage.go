package backend

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
)

// Usage sums up what was used of accounts from one date to another.
func (b *Backend) Usage(ctx context.Context, by, from, to string) ([]usage.Row, error) {
	q := usage.Query{By: by, From: from, To: to, Now: time.Now()}
	days, err := b.store.Days(ctx, b.usage, q.Needs)
	if err != nil {
		return nil, foreseen(err)
	}
	return usage.Table(q, days, b.usage.Document()), nil
}
