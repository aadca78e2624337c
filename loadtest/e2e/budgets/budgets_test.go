package budgets

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// budgetCase is what one team does. Cases run side by side, in phases: before is followed by a clean
// restart of all programs, between by a crash of all, and then comes after.
type budgetCase struct {
	name, budget           string
	before, between, after func(tm *team)
}

// A period of 8,000 hours does not end during the test.
func yearOf(limit string) string { return "{year: {limit: " + limit + ", per: 8000h}}" }

const perMinute = "{minute: {limit: 100k, per: 1m}}"

var cases = []budgetCase{
	{name: "estimates are refunded", budget: yearOf("200k"), before: func(tm *team) {
		tm.serveMany(15, order{MaxTokens: 64_000, Cost: 50})
		tm.showsTheBill()
	}, between: (*team).showsTheBill},

	{name: "an estimate above the rest is served", budget: yearOf("50k"), before: func(tm *team) {
		tm.serve(order{MaxTokens: 40_000, Cost: 30_000})
		tm.serveMany(6, order{MaxTokens: 40_000, Cost: 50})
		tm.showsTheBill()
	}},

	{name: "estimates above the rest run one at a time", budget: yearOf("50k"), before: func(tm *team) {
		tm.hold(1, order{MaxTokens: 64_000, Cost: 8000}, true)
		for range 2 * len(tm.nodes) {
			a, _ := tm.chat(order{MaxTokens: 64_000, Cost: 8000}, "X-Proxy-Max-Wait", "0")
			if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
				tm.t.Errorf("a second one got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
			}
		}
		tm.serveMany(3, order{MaxTokens: 1000, Cost: 50})
		tm.finish()
		tm.showsTheBill()
	}},

	{name: "a period is exceeded by one request", budget: yearOf("50k"), before: func(tm *team) {
		var served atomic.Int64
		e2e.Together(40, func(int) {
			a, _ := tm.chat(order{MaxTokens: 64_000, Cost: 8000})
			if a.Status == http.StatusOK {
				served.Add(1)
			}
		})
		if served.Load() != 7 {
			tm.t.Errorf("%d requests of 8,000 tokens were served, want the 6 that fit and one more", served.Load())
		}
		tm.showsTheBill()
		tm.isSpent()
	}, between: (*team).isSpent, after: (*team).isSpent},

	{name: "long bodies above the rest are served", budget: yearOf("50k"), before: func(tm *team) {
		e2e.Together(3, func(int) { tm.serve(order{MaxTokens: 64_000, Cost: 1000, Input: strings.Repeat("word ", 200_000)}) })
		tm.showsTheBill()
	}},

	{name: "a picture is not text", budget: "{year: {limit: 700k, per: 8000h}, minute: {limit: 100k, per: 1m}}", before: func(tm *team) {
		picture := "data:image/png;base64," + strings.Repeat("iVBORw0KGgoAAAANSUhEUgAA", 100_000)
		e2e.Together(3, func(int) { tm.serve(order{MaxTokens: 100, Cost: 1108, Input: picture}) })
		tm.showsTheBill()
	}},

	{name: "free requests pass a spent budget", budget: yearOf("1000"), before: func(tm *team) {
		tm.serve(order{MaxTokens: 100, Cost: 1000})
		tm.showsTheBill()
		tm.isSpent()
		tm.gets(http.StatusOK, "GET", "/models", "")
		tm.gets(http.StatusOK, "GET", "/responses/1", "")
		tm.gets(http.StatusOK, "POST", "/batches/1/cancel", "")
	}},

	{name: "unpriced requests are refused", budget: yearOf("200k"), before: func(tm *team) {
		tm.gets(http.StatusForbidden, "POST", "/batches", `{}`)
		tm.gets(http.StatusForbidden, "POST", "/v1/responses", `{"background":true}`)
		tm.showsTheBill()
	}},

	{name: "refunds return to a bucket", budget: perMinute, before: func(tm *team) {
		tm.serveMany(15, order{MaxTokens: 32_000, Cost: 50})
	}, between: func(tm *team) {
		tm.serveMany(15, order{MaxTokens: 64_000, Cost: 50})
	}},

	{name: "refunds return to a rolling window", budget: "{minute: {limit: 100k, per: 1m, shape: rolling}}", before: func(tm *team) {
		tm.serveMany(15, order{MaxTokens: 32_000, Cost: 50})
	}, between: func(tm *team) {
		tm.serveMany(15, order{MaxTokens: 32_000, Cost: 50})
	}},

	{name: "requests wait for refunds in a bucket", budget: perMinute, before: func(tm *team) {
		tm.hold(1, order{MaxTokens: 70_000, Cost: 100}, true)
		for range tm.nodes {
			a, _ := tm.chat(order{MaxTokens: 70_000, Cost: 100}, "X-Proxy-Max-Wait", "0")
			if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
				tm.t.Errorf("a second one got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
			}
		}
		for range 6 {
			tm.calls.Go(func() { tm.serve(order{MaxTokens: 70_000, Cost: 100}) })
		}
		tm.Eventually("all wait", func() bool {
			doc, _ := tm.status.Status(tm.t.Context())
			return doc.Providers[tm.name].Waiting == 6
		})
		tm.finish()
	}},

	{name: "use above the limit is kept", budget: yearOf("1000"), before: func(tm *team) {
		tm.serve(order{MaxTokens: 100, Cost: 50_000})
	}, between: (*team).showsTheBill},

	{name: "a key in an error event is masked", budget: yearOf("1000"), before: func(tm *team) {
		a, _ := tm.send("POST", "/responses", `{"stream":true}`)
		if !strings.Contains(a.Body, "bad key: Bearer redacted") {
			tm.t.Errorf("%d %s", a.Status, a.Body)
		}
		tm.showsTheBill()
	}},

	{name: "a short window makes no exception", budget: perMinute, before: func(tm *team) {
		tm.serve(order{MaxTokens: 90_000, Cost: 90_000})
		a, _ := tm.chat(order{MaxTokens: 99_000, Cost: 50}, "X-Proxy-Max-Wait", "0")
		if a.Status != http.StatusTooManyRequests {
			tm.t.Errorf("%d %s", a.Status, a.Body)
		}
	}},

	{name: "a restart does not close an unused budget", budget: perMinute, between: func(tm *team) {
		tm.serve(order{MaxTokens: 90_000, Cost: 50})
	}},

	{name: "a crash leaves estimates unaccounted", budget: yearOf("2M"), between: func(tm *team) {
		tm.serveMany(4, order{MaxTokens: 64_000, Cost: 300})
		tm.showsTheBill()
		tm.hold(24, order{MaxTokens: 64_000, Cost: 50}, false)
	}, after: func(tm *team) {
		tm.finish()
		const inFlight = 24 * 64_000
		tm.shows("the estimates are unaccounted", func(w status.Window) bool {
			total := w.Used + w.Unaccounted
			return w.Used <= 1200 && total >= 1200+inFlight && total < 1.1*inFlight
		})
		// Three quarters of the budget are served, although the estimates were as much.
		tm.serveMany(3, order{MaxTokens: 500_000, Cost: 500_000})
	}},
}

// serveMany requires that so many requests are served, one after the other.
func (tm *team) serveMany(requests int, o order) {
	tm.t.Helper()
	for range requests {
		tm.serve(o)
	}
}

// gets requires that a request gets the status at every node.
func (tm *team) gets(status int, method, path, body string) {
	tm.t.Helper()
	for range tm.nodes {
		a, err := tm.send(method, path, body)
		if a.Status != status {
			tm.t.Errorf("%s %s: %d %s %v, want %d", method, path, a.Status, a.Body, err, status)
		}
	}
}

// deploy starts a deployment with one team for each budget.
func deploy(t *testing.T, create func(*testing.T, rig.Options) *deployment, budgets ...string) (*deployment, []*team) {
	var teams []*team
	var providers, callers strings.Builder
	var o rig.Options
	for i, budget := range budgets {
		tm, provider, caller := newTeam(t, fmt.Sprint("team", i), budget)
		teams = append(teams, tm)
		providers.WriteString(provider)
		callers.WriteString(caller)
		o.NodeEnv = append(o.NodeEnv, fmt.Sprintf("KEY_TEAM%d=sk-the-key-of-provider-%d", i, i))
	}
	o.Seed = fmt.Appendf(nil, "rate_limit: {}\nproxy: {unknown_callers: refuse}\nproviders:\n%scallers:\n%s", &providers, &callers)
	d := create(t, o)
	d.start(t)
	for _, tm := range teams {
		tm.deployment = d
	}
	return d, teams
}

func (tm *team) in(t *testing.T) *team {
	tm.t = t
	tm.Client = e2e.NewClient(t)
	return tm
}

func TestBudgets(t *testing.T) {
	t.Parallel()
	for mode, create := range deployments {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			var budgets []string
			for _, c := range cases {
				budgets = append(budgets, c.budget)
			}
			d, teams := deploy(t, create, budgets...)
			run := func(phase string, step func(budgetCase) func(*team)) {
				e2e.Together(len(cases), func(i int) {
					if do := step(cases[i]); do != nil {
						t.Run(cases[i].name+" "+phase, func(t *testing.T) { do(teams[i].in(t)) })
					}
				})
			}
			run("at first", func(c budgetCase) func(*team) { return c.before })
			d.stop()
			d.start(t)
			run("after a restart", func(c budgetCase) func(*team) { return c.between })
			d.kill()
			d.start(t)
			run("after a crash", func(c budgetCase) func(*team) { return c.after })
		})
	}
}

// Requests end just after the controller is killed, so their refunds go to a leader that is gone.
func TestRefundsSurviveTheController(t *testing.T) {
	t.Parallel()
	d, teams := deploy(t, deployments["three nodes"], yearOf("2M"))
	tm, controller := teams[0].in(t), d.cluster.Controllers[0]
	tm.hold(24, order{MaxTokens: 64_000, Cost: 50}, true)
	controller.Kill()
	tm.finish()

	a, _ := tm.chat(order{MaxTokens: 3_000_000, Cost: 50}, "X-Proxy-Max-Wait", "0")
	if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
		t.Errorf("without a leader, an estimate above the rest got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
	}

	must(t, controller.Start())
	must(t, d.cluster.AwaitNodes(t.Context(), 3))
	tm.showsTheBill()
	tm.serve(order{MaxTokens: 1_990_000, Cost: 1_990_000})
	tm.showsTheBill()
}

// The upload has reserved the most that an estimate can, at the budget and at the account. So it
// needs nothing more from a leader.
func TestUploadOutlastsTheController(t *testing.T) {
	t.Parallel()
	d, teams := deploy(t, deployments["three nodes"], yearOf("50k"))
	tm, node := teams[0].in(t), d.cluster.Nodes[0]
	body, err := json.Marshal(order{MaxTokens: 20_000_000, Cost: 1000, Input: strings.Repeat("word ", 200_000)})
	must(t, err)
	reader, upload := io.Pipe()
	defer upload.Close()
	request, err := http.NewRequestWithContext(t.Context(), "POST", node.URL()+"/"+tm.name+"/chat/completions", reader)
	must(t, err)
	request.Header.Set("Authorization", "Bearer "+tm.token())
	request.Header.Set("Content-Type", "application/json")
	result := make(chan string, 1)
	go func() {
		response, err := tm.Transport.RoundTrip(request)
		if err != nil {
			result <- err.Error()
			return
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		result <- fmt.Sprint(response.StatusCode, " ", string(text))
	}()

	_, err = upload.Write(body[:len(body)/2])
	must(t, err)
	tm.Eventually("the provider is reading the request", func() bool { return tm.begun.Load() == 1 })
	d.cluster.Controllers[0].Kill()
	tm.Eventually("the node has no leader", func() bool {
		doc, err := node.Status(t.Context())
		return err == nil && doc.Nodes[0].Mode == status.Holding
	})
	_, _ = upload.Write(body[len(body)/2:]) // The response says why this fails.
	must(t, upload.Close())
	got := <-result
	if !strings.HasPrefix(got, "200 ") {
		t.Error(got)
	}
}
