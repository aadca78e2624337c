package controller

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"apiproxy.internal/shared/config"
)

// onLine calls do when a line with that message is logged.
type onLine struct {
	slog.Handler
	message string
	do      func()
}

func (h onLine) Handle(_ context.Context, r slog.Record) error {
	if r.Message == h.message {
		h.do()
	}
	return nil
}
func (h onLine) Enabled(context.Context, slog.Level) bool { return true }
func (h onLine) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h onLine) WithGroup(string) slog.Handler            { return h }

// A start that fails, whatever the step, leaves nothing behind: no goroutine, no port,
// and a data directory that the next controller can use.
func TestFailedStartLeavesNothing(t *testing.T) {
	used, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer used.Close()
	for _, row := range []struct {
		name    string
		change  func(o *Options)
		closeAt string // NATS is closed when this line is logged, so that the next step fails
		says    string
	}{
		{"the port of NATS is in use", func(o *Options) { o.NATSListen = used.Addr().String() }, "", "--nats-listen"},
		{"the file copy is of a later release", func(o *Options) {
			if err := os.WriteFile(filepath.Join(o.DataDir, "config.json"), []byte(`{"v":99}`), 0o600); err != nil {
				t.Fatal(err)
			}
		}, "", "version"},
		{"the configuration cannot be read any more", func(o *Options) {
			reads := 0
			o.Source = func() (*config.Document, []config.Problem, error) {
				if reads++; reads > 1 {
					return nil, nil, errors.New("it is gone")
				}
				return presets()
			}
		}, "", "it is gone"},
		{"cannot open the API port is in use", func(o *Options) { o.Listen = used.Addr().String() }, "", "--listen"},
		{"the lock cannot be taken", nil, fileUnchanged, ""},
		{"the lead cannot be confirmed", nil, "event", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := t.TempDir()
			// What a controller has left: a change, and a breaker that is held open.
			before := startController(t, options(t, dir))
			for _, order := range [][2]string{{"PUT /api/v1/limits/global", `{"rate":5}`}, {"POST /api/v1/breakers/zerion/trip", `{}`}} {
				method, path, _ := strings.Cut(order[0], " ")
				if code, text := call(t, before, method, path, order[1]); code != 200 {
					t.Fatal(text)
				}
			}
			if err := before.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			running := goleak.IgnoreCurrent()
			var c *supervised
			o := options(t, dir)
			if row.change != nil {
				row.change(&o)
			}
			o.Log = onLine{message: row.closeAt, do: func() { c.broker.Close() }}
			if c, err = newSupervised(o); err != nil {
				t.Fatal(err)
			}
			if err = c.Start(t.Context()); err == nil || !strings.Contains(err.Error(), row.says) {
				t.Errorf("Start: %v, want an error about %q", err, row.says)
			}
			goleak.VerifyNone(t, running, natsClock)
			if row.says != "version" {
				startController(t, options(t, dir))
			}
		})
	}
}
