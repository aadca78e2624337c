package signal

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// longest is the longest wait that is believed: a month, and some hours for its zone.
const longest = 32 * 24 * time.Hour

// Wait is for how long the signal closes its windows, by the answer that it fits or else by
// its rule. now is the time of the provider's clock. 0 = neither says it.
func (s *Signal) Wait(a *Answer, now time.Time) time.Duration {
	if d, ok := s.told(a, now); ok {
		return d
	}
	return s.instead
}

// Guesses reports whether Wait is the signal's own assumption.
func (s *Signal) Guesses(a *Answer, now time.Time) bool {
	_, told := s.told(a, now)
	return !told && s.instead > 0
}

// Stated is the wait that the response itself names; 0 = none.
func (s *Signal) Stated(a *Answer, now time.Time) time.Duration {
	if d, ok := s.told(a, now); ok {
		return d
	}
	return RetryAfter(a.Fields, now)
}

// told is the wait for which the response closes the signal's windows. A spent period ends only as
// the signal's until says: a Retry-After of seconds must not replace its trials.
func (s *Signal) told(a *Answer, now time.Time) (time.Duration, bool) {
	wait, ok := s.named(a, now)
	if s.Means != SlowDown {
		return wait, ok
	}
	wait = max(wait, RetryAfter(a.Fields, now))
	if wait == 0 {
		wait = s.resets.wait(a.Fields, now)
	}
	return wait, wait > 0
}

// named is the wait at the place that the signal's until names.
func (s *Signal) named(a *Answer, now time.Time) (time.Duration, bool) {
	var value []byte
	switch u := s.until; {
	case u == nil:
		return 0, false
	case u.Header != "":
		value, _ = http1.Get(a.Fields, strings.ToLower(u.Header))
		if u.Format == "" {
			d := RetryAfter(a.Fields, now)
			return d, d > 0
		}
	default:
		var b body
		b.open(a, nil)
		value = bytes.Trim(jsonrpc.At(b.text, strings.Split(u.JSON, ".")), `"`)
	}
	return Left(s.until.Format, string(value), now)
}

// Left is how long it takes until a time that a provider has written in one of the formats
// of config.Until. It is false for a value that does not fit the format, for a time that has
// passed, and for one that is more than a month away.
func Left(format, value string, now time.Time) (time.Duration, bool) {
	if d, ok := parse(format, strings.TrimSpace(value), now); ok && d > 0 && d <= longest {
		return d, true
	}
	return 0, false
}

func parse(format, value string, now time.Time) (time.Duration, bool) {
	switch format {
	case "seconds":
		return number(value, time.Second)
	case "ms":
		return number(value, time.Millisecond)
	case "epoch", "epoch_ms":
		unit := time.Second
		if format == "epoch_ms" {
			unit = time.Millisecond
		}
		d, ok := number(value, unit)
		return d - time.Duration(now.UnixNano()), ok
	case "iso":
		return date(time.RFC3339, value, now)
	case "datetime":
		if zone, found := strings.CutSuffix(value, " UTC"); found {
			value = zone + " +0000"
		}
		return date("2006-01-02 15:04:05 -0700", value, now)
	case "http_date":
		at, ok := http1.ParseDate([]byte(value))
		return at.Sub(now), ok
	case "duration":
		d, err := time.ParseDuration(value)
		return d, err == nil
	case "hms":
		return hms(value)
	case "ietf":
		p, ok := tightest(value, "")
		return p.reset, ok
	}
	return 0, false
}

func date(layout, value string, now time.Time) (time.Duration, bool) {
	at, err := time.Parse(layout, value)
	return at.Sub(now), err == nil
}

// number reads a decimal number of units of time.
func number(value string, unit time.Duration) (time.Duration, bool) {
	if strings.Trim(value, "0123456789.") != "" {
		return 0, false // no sign, no exponent, no word
	}
	n, err := strconv.ParseFloat(value, 64)
	if err != nil || n*float64(unit) >= math.MaxInt64 {
		return 0, false
	}
	whole, part := math.Modf(n)
	return time.Duration(whole)*unit + time.Duration(part*float64(unit)), true
}

// hms reads hours, minutes and seconds: 01:30:00.
func hms(value string) (d time.Duration, ok bool) {
	parts := strings.Split(value, ":")
	if len(parts) != 3 {
		return 0, false
	}
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 16)
		if err != nil || i > 0 && (n > 59 || len(part) != 2) {
			return 0, false
		}
		d = d*60 + time.Duration(n)
	}
	return d * time.Second, true
}
