// Package logs has a node's access.log and error.log.
//
// A log must neither block requests nor fill the disk. So lines that the disk does not take are dropped
// and reported once a minute, and a provider that fails all the time gets one line in ten seconds.
package logs

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"apiproxy.internal/dataplane/internal/telemetry/logfile"
)

// Options are the inputs of Open.
type Options struct {
	Dir    string                        // "-" = standard output
	Wrap   func(*os.File) io.WriteCloser // takes over each opened file; may be nil
	Also   slog.Handler                  // besides error.log; may be nil
	Hide   func(text []byte) []byte      // masks secrets
	NodeID string
	Clock  func() int64
}

// Logs are the open files. They are safe for simultaneous use, except for ReportDropped.
type Logs struct {
	Logger *slog.Logger // writes to error.log and Options.Also
	Access *logfile.Writer

	options  Options
	errorLog *logfile.Writer
	failures Throttle
	lost     lostLines
}

// Open opens both files, or neither.
func Open(o Options) (*Logs, error) {
	open := func(name string) (*logfile.Writer, error) {
		path := o.Dir
		if path != "-" {
			path = filepath.Join(path, name)
		}
		return logfile.Open(path, logfile.Options{Wrap: o.Wrap})
	}
	access, err := open("access.log")
	if err != nil {
		return nil, err
	}
	errorLog, err := open("error.log")
	if err != nil {
		_ = access.Close()
		return nil, err
	}
	handler := slog.Handler(slog.NewJSONHandler(errorLog, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if o.Also != nil {
		handler = slog.NewMultiHandler(handler, o.Also)
	}
	logger := slog.New(logfile.Hiding(handler, o.Hide)).With("node", o.NodeID)
	return &Logs{Logger: logger, Access: access, options: o, errorLog: errorLog}, nil
}

// Reopen is for log rotation: both files are opened anew. One that cannot be
// stays as it is, and the error says why.
func (l *Logs) Reopen() error {
	err := errors.Join(l.Access.Reopen(), l.errorLog.Reopen())
	if err != nil {
		l.Logger.Error("log files not reopened", "error", err.Error())
	}
	return err
}

// Close waits for the disk for so long; then the lines that it did not take
// are lost, and the files are left to the end of the process.
func (l *Logs) Close(patience time.Duration) error {
	closed := make(chan error, 1)
	go func() { closed <- errors.Join(l.Access.Close(), l.errorLog.Close()) }()
	t := time.NewTimer(patience)
	defer t.Stop()
	select {
	case err := <-closed:
		return err
	case <-t.C:
		return fmt.Errorf("the last log lines did not reach --log-dir within %v; check its disk", patience)
	}
}

// HasWriteError reports whether the last write to either file has failed.
func (l *Logs) HasWriteError() bool { return l.Access.Err() != nil || l.errorLog.Err() != nil }

// Dropped is the number of lines lost since Open.
func (l *Logs) Dropped() uint64 { return l.Access.Dropped() + l.errorLog.Dropped() }

// lostLines decides when to tell that log lines were dropped: at once, and then
// once a minute while it goes on.
type lostLines struct {
	told  uint64
	quiet int // seconds until the next word
}

// since is called every second with the lines dropped so far; it returns how many
// to tell of, mostly 0.
func (l *lostLines) since(dropped uint64) uint64 {
	if l.quiet > 0 {
		l.quiet--
	}
	lost := dropped - l.told
	if lost > 0 && l.quiet == 0 {
		l.told, l.quiet = dropped, 60
		return lost
	}
	return 0
}

// ReportDropped is called every second. It writes to error.log and Options.Also, of which the second may be the
// only one that still works.
func (l *Logs) ReportDropped() {
	lines := l.lost.since(l.Dropped())
	if lines == 0 {
		return
	}
	where := l.options.Dir
	if where == "-" {
		where = "standard output"
	}
	details := []any{"dropped", lines, "logs", where}
	if err := l.Access.Err(); err != nil {
		details = append(details, "access_log", err.Error())
	}
	if err := l.errorLog.Err(); err != nil {
		details = append(details, "error_log", err.Error())
	}
	l.Logger.Warn("log lines were dropped; check whether the disk of the logs is full or slow", details...)
}
