package cli

import (
	"errors"
	"flag"
	"log/slog"
	"strings"
)

// LogLevel adds the flag --log-level, which applies to the standard error.
func LogLevel(fs *flag.FlagSet, standard slog.Level) slog.Leveler {
	level := &logLevel{level: standard}
	fs.Var(level, "log-level", "minimum `LEVEL` logged to standard error: debug, info, warn or error")
	return level
}

type logLevel struct{ level slog.Level }

func (l *logLevel) Level() slog.Level { return l.level }

func (l *logLevel) String() string { return strings.ToLower(l.level.String()) }

func (l *logLevel) Set(text string) error {
	err := l.level.UnmarshalText([]byte(text))
	if err != nil {
		return errors.New("use debug, info, warn or error")
	}
	return nil
}
