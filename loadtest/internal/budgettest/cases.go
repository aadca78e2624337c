package budgettest

import (
	"net/http"
	"strings"
	"sync/atomic"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

// budgetCase is what one team does. Cases run side by side, in phases: before is followed by a clean
// restart of all programs, between by a crash of all, and then comes after.
type budgetCase struct {
	name, budget           string
	before, between, after func(tm *Team)
}

// YearOf is a budget for 8,000 hours, a period that does not end during the test.
func YearOf(limit string) string { return "{year: {limit: " + limit + ", per: 8000h}}" }

const perMinute = "{minute: {limit: 100k, per: 1m, shape: bucket}}"

var cases = []budgetCase{
	{name: "estimates are refunded", budget: YearOf("200k"), before: func(tm *Team) {
		tm.serveMany(15, Order{MaxTokens: 64_000, Cost: 50})
		tm.ShowsTheBill()
	}, between: (*Team).ShowsTheBill},

	{name: "an estimate above the rest is served", budget: YearOf("50k"), before: func(tm *Team) {
		tm.Serve(Order{MaxTokens: 40_000, Cost: 30_000})
		tm.serveMany(6, Order{MaxTokens: 40_000, Cost: 50})
		tm.ShowsTheBill()
	}},

	{name: "estimates above the rest run one at a time", budget: YearOf("50k"), before: func(tm *Team) {
		tm.Hold(1, Order{MaxTokens: 64_000, Cost: 8000}, true)
		for range 2 * len(tm.Nodes) {
			a, _ := tm.Chat(Order{MaxTokens: 64_000, Cost: 8000}, "X-Proxy-Max-Wait", "0")
			if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
				tm.T.Errorf("a second one got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
			}
		}
		tm.serveMany(3, Order{MaxTokens: 1000, Cost: 50})
		tm.Finish()
		tm.ShowsTheBill()
	}},

	{name: "a period is exceeded by one request", budget: YearOf("50k"), before: func(tm *Team) {
		var served atomic.Int64
		e2e.Together(40, func(int) {
			a, _ := tm.Chat(Order{MaxTokens: 64_000, Cost: 8000})
			if a.Status == http.StatusOK {
				served.Add(1)
			}
		})
		if served.Load() != 7 {
			tm.T.Errorf("%d requests of 8,000 tokens were served, want the 6 that fit and one more", served.Load())
		}
		tm.ShowsTheBill()
		tm.isSpent()
	}, between: (*Team).isSpent, after: (*Team).isSpent},

	{name: "long bodies above the rest are served", budget: YearOf("50k"), before: func(tm *Team) {
		e2e.Together(3, func(int) { tm.Serve(Order{MaxTokens: 64_000, Cost: 1000, Input: strings.Repeat("word ", 200_000)}) })
		tm.ShowsTheBill()
	}},

	{name: "a picture is not text", budget: "{year: {limit: 700k, per: 8000h}, minute: {limit: 100k, per: 1m, shape: bucket}}", before: func(tm *Team) {
		picture := "data:image/png;base64," + strings.Repeat("iVBORw0KGgoAAAANSUhEUgAA", 100_000)
		e2e.Together(3, func(int) { tm.Serve(Order{MaxTokens: 100, Cost: 1108, Input: picture}) })
		tm.ShowsTheBill()
	}},

	{name: "free requests pass a spent budget", budget: YearOf("1000"), before: func(tm *Team) {
		tm.Serve(Order{MaxTokens: 100, Cost: 1000})
		tm.ShowsTheBill()
		tm.isSpent()
		tm.gets(http.StatusOK, "GET", "/models", "")
		tm.gets(http.StatusOK, "GET", "/responses/1", "")
		tm.gets(http.StatusOK, "POST", "/batches/1/cancel", "")
	}},

	{name: "unpriced requests are refused", budget: YearOf("200k"), before: func(tm *Team) {
		tm.gets(http.StatusForbidden, "POST", "/batches", `{}`)
		tm.gets(http.StatusForbidden, "POST", "/v1/responses", `{"background":true}`)
		tm.ShowsTheBill()
	}},

	{name: "refunds return to a bucket", budget: perMinute, before: func(tm *Team) {
		tm.serveMany(15, Order{MaxTokens: 32_000, Cost: 50})
	}, between: func(tm *Team) {
		tm.serveMany(15, Order{MaxTokens: 64_000, Cost: 50})
	}},

	{name: "refunds return to a rolling window", budget: "{minute: {limit: 100k, per: 1m, shape: rolling}}", before: func(tm *Team) {
		tm.serveMany(15, Order{MaxTokens: 32_000, Cost: 50})
	}, between: func(tm *Team) {
		tm.serveMany(15, Order{MaxTokens: 32_000, Cost: 50})
	}},

	{name: "requests wait for refunds in a bucket", budget: perMinute, before: func(tm *Team) {
		tm.Hold(1, Order{MaxTokens: 70_000, Cost: 100}, true)
		for range tm.Nodes {
			a, _ := tm.Chat(Order{MaxTokens: 70_000, Cost: 100}, "X-Proxy-Max-Wait", "0")
			if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
				tm.T.Errorf("a second one got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
			}
		}
		for range 6 {
			tm.calls.Go(func() { tm.Serve(Order{MaxTokens: 70_000, Cost: 100}) })
		}
		tm.Eventually("all wait", func() bool {
			doc := tm.status()
			return doc.Providers[tm.Name].Waiting == 6
		})
		tm.Finish()
	}},

	{name: "use above the limit is kept", budget: YearOf("1000"), before: func(tm *Team) {
		tm.Serve(Order{MaxTokens: 100, Cost: 50_000})
	}, between: (*Team).ShowsTheBill},

	{name: "a key in an error event is masked", budget: YearOf("1000"), before: func(tm *Team) {
		a, _ := tm.send("POST", "/responses", `{"stream":true}`)
		if !strings.Contains(a.Body, "bad key: Bearer redacted") {
			tm.T.Errorf("%d %s", a.Status, a.Body)
		}
		tm.ShowsTheBill()
	}},

	{name: "a short window makes no exception", budget: perMinute, before: func(tm *Team) {
		tm.Serve(Order{MaxTokens: 90_000, Cost: 90_000})
		a, _ := tm.Chat(Order{MaxTokens: 99_000, Cost: 50}, "X-Proxy-Max-Wait", "0")
		if a.Status != http.StatusTooManyRequests {
			tm.T.Errorf("%d %s", a.Status, a.Body)
		}
	}},

	{name: "a restart does not close an unused budget", budget: perMinute, between: func(tm *Team) {
		tm.Serve(Order{MaxTokens: 90_000, Cost: 50})
	}},

	{name: "a crash leaves estimates unaccounted", budget: YearOf("2M"), between: func(tm *Team) {
		tm.serveMany(4, Order{MaxTokens: 64_000, Cost: 300})
		tm.ShowsTheBill()
		tm.Hold(24, Order{MaxTokens: 64_000, Cost: 50}, false)
	}, after: func(tm *Team) {
		tm.Finish()
		const inFlight = 24 * 64_000
		tm.shows("the estimates are unaccounted", func(w status.Window) bool {
			total := w.Used + w.Unaccounted
			return w.Used <= 1200 && total >= 1200+inFlight && total < 1.1*inFlight
		})
		// Three quarters of the budget are served, although the estimates were as much.
		tm.serveMany(3, Order{MaxTokens: 500_000, Cost: 500_000})
	}},
}

// serveMany requires that so many requests are served, one after the other.
func (tm *Team) serveMany(requests int, o Order) {
	tm.T.Helper()
	for range requests {
		tm.Serve(o)
	}
}

// gets requires that a request gets the status at every node.
func (tm *Team) gets(status int, method, path, body string) {
	tm.T.Helper()
	for range tm.Nodes {
		a, err := tm.send(method, path, body)
		if a.Status != status {
			tm.T.Errorf("%s %s: %d %s %v, want %d", method, path, a.Status, a.Body, err, status)
		}
	}
}
