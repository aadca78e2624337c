package main

import (
	"context"
	"log/slog"
	"slices"
)

// confirmations are the lines that an owner waits for before deleting an old secret.
var confirmations = []string{"secret files replaced", "admin token replaced", "TLS files replaced"}

// confirmingLog prints the confirmations at every log level.
type confirmingLog struct{ slog.Handler }

func (l confirmingLog) Enabled(ctx context.Context, level slog.Level) bool {
	return level == slog.LevelInfo || l.Handler.Enabled(ctx, level)
}

func (l confirmingLog) Handle(ctx context.Context, r slog.Record) error {
	if l.Handler.Enabled(ctx, r.Level) || slices.Contains(confirmations, r.Message) {
		return l.Handler.Handle(ctx, r)
	}
	return nil
}

func (l confirmingLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return confirmingLog{l.Handler.WithAttrs(attrs)}
}
