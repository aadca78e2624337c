package signal

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/upstream/retry"
	"apiproxy.internal/shared/config"
)

// RetryAfter is the wait in Retry-After, or in its more exact form retry-after-ms; 0 = none.
func RetryAfter(fields []http1.Field, now time.Time) time.Duration {
	value, _ := http1.Get(fields, "retry-after-ms")
	if wait, ok := Left("ms", string(value), now); ok {
		return min(wait, retry.MaxRetryAfter)
	}
	value, found := http1.Get(fields, "retry-after")
	if !found {
		return 0
	}
	standard, _ := retry.ParseRetryAfter(value, now)
	return min(cmp.Or(inUsualFormat(string(value), now), standard), retry.MaxRetryAfter)
}

// usualFormats cannot be confused, because Left accepts only a time within the next month.
var usualFormats = []string{"seconds", "epoch", "epoch_ms", "duration", "http_date", "iso", "datetime"}

func inUsualFormat(value string, now time.Time) time.Duration {
	for _, format := range usualFormats {
		if wait, ok := Left(format, value, now); ok {
			return wait
		}
	}
	return 0
}

// resetField is a header that says when a limit resets, with the one that says what is left of it.
type resetField struct {
	name      string
	remaining string
	format    string // It is empty if no plan has named it.
}

var usualResets = []resetField{
	{name: "ratelimit", format: "ietf"},
	{name: "ratelimit-reset", remaining: "ratelimit-remaining"},
	{name: "x-ratelimit-reset", remaining: "x-ratelimit-remaining"},
	{name: "x-ratelimit-reset-after", remaining: "x-ratelimit-remaining"},
	{name: "x-rate-limit-reset", remaining: "x-rate-limit-remaining"},
	{name: "x-ratelimit-reset-requests", remaining: "x-ratelimit-remaining-requests"},
	{name: "x-ratelimit-reset-tokens", remaining: "x-ratelimit-remaining-tokens"},
}

// UsualReset is the time until the exhausted limits in a response's usual headers reset; 0 = none.
func UsualReset(fields []http1.Field, now time.Time) time.Duration {
	return latestReset(usualResets, fields, now)
}

// resetHeaders may say when a signal's windows reset.
type resetHeaders struct {
	own, general []resetField
	// longest bounds a general reset if the windows have their own. A later one belongs to another limit.
	longest time.Duration
}

// wait ignores the general headers if the response has a window's own reset.
func (r *resetHeaders) wait(fields []http1.Field, now time.Time) (wait time.Duration) {
	for _, f := range r.own {
		if _, found := http1.Get(fields, f.name); found {
			return latestReset(r.own, fields, now)
		}
	}
	for _, f := range r.general {
		if stated := f.wait(fields, now); r.own == nil || stated <= r.longest {
			wait = max(wait, stated)
		}
	}
	return wait
}

// resetsOf lists the headers that may say when a signal's windows reset. The counter of another
// window is left out: it closes that window itself, which then gets its trials.
func resetsOf(plan *config.Plan, s *config.Signal) resetHeaders {
	if s.Means != config.MeansSlowDown {
		return resetHeaders{}
	}
	resets := resetHeaders{general: slices.Clone(usualResets), longest: time.Minute}
	closed := windows(plan, s)
	for i, name := range plan.WindowNames() {
		if slices.Contains(closed, i) {
			resets.longest = max(resets.longest, cmp.Or(plan.Windows[name].Per.Length(), longest))
		}
	}
	for _, c := range plan.Counters {
		own := resetField{strings.ToLower(c.Reset), strings.ToLower(c.Remaining), c.Format}
		if c.Format == "ietf" {
			own.name = own.remaining
		}
		resets.general = slices.DeleteFunc(resets.general, func(f resetField) bool { return f.name == own.name })
		if own.name != "" && slices.Contains(closed, slices.Index(plan.WindowNames(), c.Window)) {
			resets.own = append(resets.own, own)
		}
	}
	return resets
}

func latestReset(resets []resetField, fields []http1.Field, now time.Time) (wait time.Duration) {
	for _, f := range resets {
		wait = max(wait, f.wait(fields, now))
	}
	return wait
}

// wait is 0 for a limit that has room, because that one has not caused the refusal.
func (f resetField) wait(fields []http1.Field, now time.Time) time.Duration {
	value, found := http1.Get(fields, f.name)
	if !found {
		return 0
	}
	remaining, _ := http1.Get(fields, f.remaining)
	policy, _ := tightest(string(value), "")
	if ParseUnits(string(remaining)) > 0 || policy.left > 0 {
		return 0
	}
	wait, _ := Left(f.format, string(value), now)
	return cmp.Or(wait, inUsualFormat(string(value), now))
}
