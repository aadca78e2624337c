package proxy

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/testkit/waittest"
)

// awaitLeft waits until the longest window has so many units.
func (b *bench) awaitLeft(name string, want int64) {
	b.t.Helper()
	waittest.Until(b.t, fmt.Sprintf("%s: %d units are left", name, want), func() bool { return b.left()[0] == want })
}

// skipping lets a test move the clock of requests ahead.
func (b *bench) skipping() (skip func(time.Duration)) {
	var ahead atomic.Int64
	clock := b.proxy.Clock
	b.proxy.Clock = func() int64 { return clock() + ahead.Load() }
	return func(d time.Duration) { ahead.Add(int64(d)) }
}

// capWindows does what a node does when a provider has stated a limit, and reports whether one is lower.
func (b *bench) capWindows() bool {
	b.proxyIdle()
	doc := b.snap.Document.WithStatements(b.state.Statements())
	if doc == b.snap.Document {
		return false
	}
	if err := b.state.Apply(doc, b.proxy.Clock(), func(s *snapshot.Snapshot) { b.snap = s }); err != nil {
		b.t.Fatal(err)
	}
	return true
}

func TestCountersCorrectWindow(t *testing.T) {
	for fields, want := range map[string]int64{
		"X-Left: 60":                   60,
		"X-Left: 30\r\nX-Limit: 50":    30, // the provider's limit is lower
		"X-Left: 960\r\nX-Limit: 1000": 60, // ours is a budget
	} {
		b := newBench(t, replies(nil, says(200, fields, "")), withPlan(t, `{windows: {month: {limit: 100, per: month}}, counters: [{window: month, limit: x-limit, remaining: x-left}]}`))
		b.get("/api/x")
		if b.capWindows() {
			b.get("/api/x")
		}
		b.awaitLeft(fields, want)
	}
}

func TestProbeCorrectsWindow(t *testing.T) {
	for _, row := range []struct {
		response      string
		left          int64
		closed, stays bool
	}{
		{says(200, "", `{"used":400}`), 999_600, true, false},
		{says(200, "", `{"used":400,"limit":500}`), 100, false, false},
		{says(200, "", `{"used":1000000}`), 0, true, true},
		{says(500, "", `{"used":400}`), 1_000_000, true, true},
		{says(403, "", `{"error":"quota"}`), 1_000_000, false, true},
	} {
		b := newBench(t, replies(nil, row.response), withAccounts(t, `plan: talk, accounts: {main: {keys: [{value_env: KEY_A}],
			usage: {url: "http://MAIN/usage", every: 1h, window: day, used: used, limit: limit}}}`, nil))
		account := b.snap.Plans[0].Accounts[0]
		if row.closed {
			account.Windows[0].Closure.Close(0, closure.Forever, "spent")
		}
		b.state.AskUsage(account.Usage)
		if b.capWindows() {
			b.state.AskUsage(b.snap.Plans[0].Accounts[0].Usage)
		}
		if closed := b.closed() != ""; closed != row.stays {
			t.Errorf("%q: closed: %t", row.response, closed)
		}
		b.awaitLeft(row.response, row.left)
	}
}

// In a script a number is a request that the upstream would serve with that status, "free" one
// that costs nothing, and a duration passes. The result has the statuses that callers get.
func TestSuspicionAndTrials(t *testing.T) {
	for script, want := range map[string]string{
		"401 200 401 200":            "401 200 401 200",
		"401 401 200 6s 200 200":     "401 401 503 200 200",
		"401 401 6s 401 200 11s 200": "401 401 401 503 200",
		"402 200 6s free 200 free":   "429 429 429 200 200",
		"402 6s 204 200 11s 200 200": "429 204 429 200 200",
		"402 6s 404 200":             "429 404 429",
		"429 30s 200 31s 200":        "429 429 200",
	} {
		var status atomic.Int64
		b := newProxyOn(t, loopbackNetwork{}, func(c net.Conn) {
			for r := bufio.NewReader(c); ; {
				if _, err := readRequest(r); err != nil {
					return
				}
				io.WriteString(c, says(int(status.Load()), map[int64]string{429: "Retry-After: 60"}[status.Load()], ""))
			}
		}, withPlan(t, `{windows: {w: {limit: 1M, per: 1m, shape: bucket}}, costs: [{path: "/free*", cost: 0}], charge: {w: {except: [204]}},
			signals: [{status: 401, means: bad_key}, {status: 402, means: spent, window: w, else: 1h}, {status: 429, means: spent, window: w, else: 1h}]}`))
		skip := b.skipping()
		b.listen()
		var got []string
		for i, step := range strings.Fields(script) {
			if d, err := time.ParseDuration(step); err == nil {
				skip(d)
				continue
			}
			code, _ := strconv.ParseInt(step, 10, 64)
			status.Store(cmp.Or(code, 200))
			resp, _ := b.get(fmt.Sprintf("/api/%s/%d", step, i))
			got = append(got, strconv.Itoa(resp.StatusCode))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", script, got, want)
		}
	}
}

func TestNewPeriodReopens(t *testing.T) {
	b := newBench(t, replies(nil, okReply), withPlan(t, `{windows: {w: {limit: 1M, per: 1s, shape: period}}}`))
	b.snap.Plans[0].Accounts[0].Windows[0].Closure.CloseStated(b.proxy.Clock(), closure.Forever, time.Hour, "spent")
	waittest.Until(t, "the window opens", func() bool {
		resp, _ := b.get("/api/x")
		return resp.StatusCode == 200
	})
}

func TestOnePathHasOnePrice(t *testing.T) {
	b := newBench(t, replies(nil, okReply), withPlan(t, `{windows: {month: {limit: 100, per: month}}, costs: [{http_method: get, path: "/münzen/a/\n", cost: 10}]}`))
	for _, path := range []string{"/m%C3%BCnzen/a", "/m%c3%bcnzen/%61/", "/m%C3%BCnzen/ab"} {
		b.get("/api" + path)
	}
	b.awaitLeft("two that match, and another", 79)
}

func TestActualCostStops(t *testing.T) {
	b := newBench(t, replies(nil, says(200, "X-Cost: 10", "")), withPlan(t, `{windows: {month: {limit: 100, per: month}}, costs: [{path: "*", cost: 0}], actual: {header: x-cost}}`))
	for i := range 12 {
		if resp, body := b.get("/api/x"); (resp.StatusCode == 200) != (i < 10) {
			t.Errorf("request %d: %d %s", i, resp.StatusCode, body)
		}
	}
}
