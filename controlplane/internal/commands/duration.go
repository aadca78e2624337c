package commands

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// duration is a flag that also takes days, as in 2d or 1d12h.
type duration time.Duration

func (d *duration) Set(text string) error {
	wrong := errors.New("expected a duration with a unit, such as 90s, 10m, 12h or 2d")
	if count, rest, found := strings.Cut(text, "d"); found {
		days, err := strconv.ParseUint(count, 10, 32)
		if err != nil {
			return wrong
		}
		text = strconv.FormatUint(24*days, 10) + "h" + rest
	}
	value, err := time.ParseDuration(text)
	if err != nil {
		return wrong
	}
	*d = duration(value)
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
