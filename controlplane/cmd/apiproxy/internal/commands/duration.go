package commands

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
)

// duration is a flag that also takes days, as in 2d or 1d12h.
type duration time.Duration

func (d *duration) Set(text string) error {
	count, rest, hasDays := strings.Cut(text, "d")
	if days, err := strconv.ParseUint(count, 10, 32); hasDays && err == nil && !strings.HasPrefix(rest, "ay") {
		text = strconv.FormatUint(24*days, 10) + "h" + rest // The configuration knows 2days, but not 1d12h.
	}
	if config.Decode(encode(text), "", (*config.Duration)(d)) != nil {
		return errors.New("expected a duration with a unit, such as 90s, 10m, 12h or 2d")
	}
	return nil
}

// String is "0" for none, which the help does not show as a default.
func (d *duration) String() string {
	if *d == 0 {
		return "0"
	}
	return time.Duration(*d).String()
}

func (*duration) Type() string { return "duration" }
