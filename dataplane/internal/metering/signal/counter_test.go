package signal

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"

	"apiproxy.internal/shared/config"
)

func TestCounters(t *testing.T) {
	now := time.Date(2025, 7, 25, 14, 53, 20, 0, time.UTC)
	for _, row := range []struct {
		plan   string
		fields []string
		want   string // by window: limit, remaining, reset, and ! where nothing is left
	}{
		{"zerion-developer", []string{"RateLimit-Org-Day-Limit: 2000", "RateLimit-Org-Day-Remaining: 0", "RateLimit-Org-Day-Reset: 3600"}, "second -0.001 -0.001 0s, day 2000 0 1h0m0s!, month -0.001 -0.001 0s"},
		{"zerion-developer", []string{"ratelimit-org-month-remaining: 59999", "RateLimit-Org-Second-Remaining: 0"}, "second -0.001 0 0s, day -0.001 -0.001 0s, month -0.001 59999 0s"},
		{"zerion-developer", []string{"ratelimit-org-month-remaining: -5", "ratelimit-org-day-remaining: many"}, "second -0.001 -0.001 0s, day -0.001 -0.001 0s, month -0.001 -0.001 0s"},
		{"coingecko-demo", []string{"x-ratelimit-limit: 30", "x-ratelimit-remaining: 12.5", "x-ratelimit-reset: 2025-07-25 14:54:00 +0000"}, "minute 30 12.5 40s"},
		{"coingecko-demo", []string{"x-ratelimit-remaining: 0", "x-ratelimit-reset: 40"}, "minute -0.001 0 0s!"},
		{"p", []string{`RateLimit: "hour";r=7;t=60, "day";r=0;t=50`}, "day -0.001 0 50s!"},
		{"p", []string{`RateLimit: "hour";r=0;t=60, "day";r=3;t=50`}, "day -0.001 3 50s"},
	} {
		rules := ""
		if row.plan == "p" {
			rules = `{status: 429, means: slow_down}], counters: [{window: day, remaining: RateLimit, reset: RateLimit, format: ietf}`
		}
		p, got := plan(t, row.plan, rules), ""
		for i, c := range CompileCounters(p) {
			r := c.Read(fields(row.fields...), now)
			if i > 0 {
				got += ", "
			}
			got += fmt.Sprintf("%s %s %s %v", p.WindowNames()[c.Window], r.Limit, r.Remaining, r.Reset)
			if _, spent := c.Tells(fields(row.fields...)); spent {
				got += "!"
			}
		}
		if got != row.want {
			t.Errorf("%s %v: %s, want %s", row.plan, row.fields, got, row.want)
		}
	}
}

func TestUnreadable(t *testing.T) {
	for _, row := range []struct {
		remaining, reset string
		want             bool
	}{
		{"5", "10", false}, {"5", "0", false}, {"5", "", false}, {"5.5", "10", false},
		{"many", "10", true}, {"-1", "10", true}, {"5", "2026-01-31T00:00:00Z", true},
	} {
		c := Counter{remaining: "left", reset: "reset", format: "seconds"}
		fields := []http1.Field{{Name: []byte("left"), Value: []byte(row.remaining)}}
		if row.reset != "" {
			fields = append(fields, http1.Field{Name: []byte("reset"), Value: []byte(row.reset)})
		}
		if got := c.Read(fields, time.Now()).Unreadable; got != row.want {
			t.Errorf("%+v: %v", row, got)
		}
	}
}

func TestStatedLimit(t *testing.T) {
	for _, row := range []struct {
		plan   string
		fields []string
		want   string
	}{
		{"zerion-developer", []string{"RateLimit-Org-Second-Limit: 1"}, "1"},
		{"zerion-developer", []string{"RateLimit-Org-Second-Limit: many"}, "0"},
		{"github-token", []string{"x-ratelimit-limit: 15000", "x-ratelimit-resource: core"}, "15000"},
		{"github-token", []string{"x-ratelimit-limit: 30", "x-ratelimit-resource: search"}, "0"},
	} {
		if got := CompileCounters(plan(t, row.plan, ""))[0].StatedLimit(fields(row.fields...)); got.String() != row.want {
			t.Errorf("%s %v: %s, want %s", row.plan, row.fields, got, row.want)
		}
	}
}

// Plans that were published by earlier releases still have such a counter.
func TestLimitOfOneModelIsNotStated(t *testing.T) {
	stored := &config.Plan{
		Windows:  plan(t, "anthropic-tier-1", "").Windows,
		Counters: []config.Counter{{Window: "minute", Limit: "anthropic-ratelimit-requests-limit"}},
	}
	if got := CompileCounters(stored)[0].StatedLimit(fields("anthropic-ratelimit-requests-limit: 5")); got != 0 {
		t.Errorf("the stated limit is %s", got)
	}
}
