package backend

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/config"
)

// Admit checks a change against the releases of the live nodes.
func (b *Backend) Admit(ctx context.Context, current, next *config.Document) ([]config.Problem, error) {
	if current != nil && current.Equal(next) {
		return nil, nil
	}
	var nodes map[int][]string
	settled := true
	look := func(l *leader.Leader, now time.Time) bool {
		nodes, settled = l.Schemas(now)
		return settled
	}
	b.ask(func(l *leader.Leader, now time.Time) { look(l, now) })
	if !settled && document.Narrows(current, next) {
		b.await(ctx, look)
	}
	return document.Admit(current, next, nodes)
}
