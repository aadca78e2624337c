package logfile

import (
	"context"
	"fmt"
	"log/slog"
)

// Hiding is a handler that sees each text of a record, the message among them, as
// hide returns it. Errors and other values are texts by then. hide must be safe for
// simultaneous use.
func Hiding(h slog.Handler, hide func([]byte) []byte) slog.Handler {
	return hiding{h, func(s string) string { return string(hide([]byte(s))) }}
}

type hiding struct {
	slog.Handler
	hide func(string) string
}

// Handle implements slog.Handler.
func (h hiding) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, h.hide(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(h.attr(a))
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

// WithAttrs implements slog.Handler.
func (h hiding) WithAttrs(attrs []slog.Attr) slog.Handler {
	return hiding{h.Handler.WithAttrs(h.attrs(attrs)), h.hide}
}

// WithGroup implements slog.Handler.
func (h hiding) WithGroup(name string) slog.Handler { return hiding{h.Handler.WithGroup(name), h.hide} }

func (h hiding) attrs(attrs []slog.Attr) []slog.Attr {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = h.attr(a)
	}
	return clean
}

func (h hiding) attr(a slog.Attr) slog.Attr {
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindString:
		return slog.String(a.Key, h.hide(v.String()))
	case slog.KindGroup:
		return slog.Attr{Key: a.Key, Value: slog.GroupValue(h.attrs(v.Group())...)}
	case slog.KindAny:
		return slog.String(a.Key, h.hide(fmt.Sprint(v.Any())))
	default:
		return a
	}
}
