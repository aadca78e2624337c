package signal

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

// Counter reads what answers tell about one window. Immutable and safe for simultaneous use.
type Counter struct {
	Window int // its place in config.ResolvedAccount.Windows
	// LimitField states the limit of the account's window; empty if no field does.
	LimitField string

	name                    string
	limit, remaining, reset string // fields, in lower case; empty = none
	format                  string
	when                    *condition
	// below is the limit of a window that is no period. What is left of one is outdated when it
	// arrives, and matters only if the provider has a lower limit.
	below config.Units
}

// Reading is what an answer tells about a window.
type Reading struct {
	Limit, Remaining config.Units  // negative = it does not say
	Reset            time.Duration // until the window begins anew; 0 = it does not say
	Unreadable       bool          // it says something in another format than the plan
}

// modelFields are those in which Anthropic, OpenAI and its imitators state the limit of the model that
// was requested. It says nothing about the account's other models.
var modelFields = []string{"anthropic-ratelimit-*", "x-ratelimit-limit-requests*", "x-ratelimit-limit-tokens*"}

// CompileCounters prepares those of a plan.
func CompileCounters(plan *config.Plan) (all []Counter) {
	for _, c := range plan.Counters {
		one := Counter{
			Window: slices.Index(plan.WindowNames(), c.Window), name: c.Window, format: c.Format, when: compileAt(c.When),
			limit: strings.ToLower(c.Limit), remaining: strings.ToLower(c.Remaining), reset: strings.ToLower(c.Reset),
		}
		if c.When != nil && strings.EqualFold(c.When.At, c.Remaining) && len(c.When.Has) == 1 {
			one.name = strings.Trim(c.When.Has[0].Text, `"`) // The field may list other policies beside this one.
		}
		if !http1.MatchesAny(modelFields, []byte(c.Limit)) {
			one.LimitField = c.Limit
		}
		if w := plan.Windows[c.Window]; w.Kind() != config.ShapePeriod {
			one.below = w.Limit
			if c.Limit == "" {
				continue
			}
		}
		all = append(all, one)
	}
	return all
}

// Tells reports whether an answer tells what is left, and whether that is nothing. It is
// meant for each answer.
func (c *Counter) Tells(fields []http1.Field) (told, spent bool) {
	value, told := http1.Get(fields, c.remaining)
	if told && !c.isMeant(fields) {
		return false, false
	}
	if c.below > 0 {
		spent = string(value) == "0"
		if spent {
			limit := c.Read(fields, time.Time{}).Limit
			spent = limit > 0 && limit < c.below
		}
		return spent, spent
	}
	return told, string(value) == "0" || told && c.format == "ietf" && c.Read(fields, time.Time{}).Remaining == 0
}

// Remaining is what a response says is left of the window; negative if it does not say.
func (c *Counter) Remaining(fields []http1.Field) config.Units {
	if !c.isMeant(fields) {
		return -1
	}
	return c.Read(fields, time.Time{}).Remaining
}

// isMeant reports whether the fields describe this counter's quota, and not another one.
func (c *Counter) isMeant(fields []http1.Field) bool {
	if c.when == nil {
		return true
	}
	quota, named := http1.Get(fields, c.when.field)
	return named && c.when.fits(quota, nothing)
}

// HasUnixReset reports whether the provider states the reset as GitHub does: as a Unix time in
// X-RateLimit-Reset.
func HasUnixReset(counters []Counter) bool {
	return slices.ContainsFunc(counters, func(c Counter) bool { return c.reset == "x-ratelimit-reset" && c.format == "epoch" })
}

// HasLimit reports whether a response has a number, even 0, in the field for the limit.
func (c *Counter) HasLimit(fields []http1.Field) bool {
	if c.LimitField == "" {
		return false
	}
	value, stated := http1.Get(fields, c.limit)
	return stated && ParseUnits(string(value)) >= 0
}

// StatedLimit is the limit that a response states for the window; 0 if it states none.
func (c *Counter) StatedLimit(fields []http1.Field) config.Units {
	if c.LimitField == "" {
		return 0
	}
	value, stated := http1.Get(fields, c.limit)
	if !stated || !c.isMeant(fields) {
		return 0
	}
	return max(ParseUnits(string(value)), 0)
}

// Read reads all that an answer tells. received is when it came, for one that has no date.
func (c *Counter) Read(fields []http1.Field, received time.Time) Reading {
	r := Reading{Limit: -1, Remaining: -1}
	value := func(name string) string {
		if name == "" {
			return ""
		}
		text, _ := http1.Get(fields, name)
		return strings.TrimSpace(string(text))
	}
	if c.format == "ietf" {
		if p, ok := tightest(value(c.remaining), c.name); ok {
			r.Remaining, r.Reset = ParseUnits(strconv.FormatInt(p.left, 10)), p.reset
		}
		r.Unreadable = r.Remaining < 0
		return r
	}
	r.Limit, r.Remaining = ParseUnits(value(c.limit)), ParseUnits(value(c.remaining))
	r.Unreadable = r.Remaining < 0 && value(c.remaining) != "" || r.Limit < 0 && value(c.limit) != ""
	if text := value(c.reset); text != "" {
		now := http1.Date(fields, received)
		r.Reset, _ = Left(c.format, text, now)
		_, readable := parse(c.format, text, now)
		r.Unreadable = r.Unreadable || !readable
	}
	return r
}

const maxUnits = 1e12

// ParseUnits reads an amount; -1 if it is none.
func ParseUnits(text string) config.Units {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0 && n <= maxUnits) {
		return -1
	}
	return config.Units(n * float64(config.Unit))
}
