package proxy

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

func TestProbeCapsWindow(t *testing.T) {
	for stated, want := range map[int]config.Units{500: 500, 2_000_000: 1_000_000} {
		response := says(200, "", fmt.Sprintf(`{"used":400,"limit":%d}`, stated))
		b := newBench(t, replies(nil, response), withAccounts(t, `plan: talk, accounts: {main: {keys: [{value_env: KEY_A}],
			usage: {url: "http://MAIN/usage", every: 1h, window: day, used: used, limit: limit}}}`, nil))
		b.state.AskUsage(b.snap.Plans[0].Accounts[0].Usage)
		b.capWindows()
		if got := b.snap.Plans[0].Accounts[0].Windows[0].Limit; got != want*config.Unit {
			t.Errorf("with %d stated, the limit is %s, want %d", stated, got, want)
		}
	}
}

// The limit of one model never caps the account's window, so the comparison alone decides.
func TestOnlyLowerModelLimitClosesShortWindow(t *testing.T) {
	for stated, closes := range map[int]bool{9: true, 10: false, 11: false} {
		fields := fmt.Sprintf("X-Ratelimit-Limit-Requests: %d\r\nX-Left: 0\r\nX-Reset: 60", stated)
		b := newBench(t, replies(nil, says(200, fields, "")), withPlan(t, `{windows: {second: {limit: 10, per: 1s}},
			counters: [{window: second, limit: x-ratelimit-limit-requests, remaining: x-left, reset: x-reset, format: seconds}]}`))
		b.get("/api/x")
		if closed := b.closed() != ""; closed != closes {
			t.Errorf("with %d stated, closed is %t", stated, closed)
		}
	}
}

func TestTrialWaitsForRetryAfter(t *testing.T) {
	refusal := says(429, "Retry-After: 60", "")
	b := newBench(t, replies(nil, refusal), withPlan(t, `{windows: {year: {limit: 1M, per: 8000h}},
		signals: [{status: 429, means: spent, window: year}]}`))
	before := b.proxy.Clock()
	b.get("/api/x")
	closure := b.snap.Plans[0].Accounts[0].Windows[0].Closure
	if closure.Admits(before + int64(59*time.Second)) {
		t.Error("a trial is due within Retry-After")
	}
	if !closure.Admits(b.proxy.Clock() + int64(61*time.Second)) {
		t.Error("no trial is due after Retry-After")
	}
}
