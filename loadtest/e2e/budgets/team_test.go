package budgets

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

// team is a caller with a budget at a provider of its own, which has the preset openai.
type team struct {
	*e2e.Client
	*deployment
	t    *testing.T
	name string
	// billed is the provider's own count of tokens. held is the number of requests that it holds.
	billed, held atomic.Int64
	// begun is the number of requests whose head has reached the provider.
	begun atomic.Int64
	// release ends the held requests.
	release func()
	ended   chan struct{}
	calls   sync.WaitGroup
	next    atomic.Int64
}

// order is a chat request. The prompt tells the provider what to do.
type order struct {
	MaxTokens int    `json:"max_tokens"`
	Cost      int    `json:"cost"`
	Hold      bool   `json:"hold"`
	Input     string `json:"input,omitempty"`
}

// newTeam starts the team's provider, and returns the entries of the configuration.
func newTeam(t *testing.T, name, budget string) (tm *team, provider, caller string) {
	tm = &team{name: name, ended: make(chan struct{})}
	tm.release = sync.OnceFunc(func() { close(tm.ended) })
	server := httptest.NewServer(tm)
	t.Cleanup(server.Close)
	t.Cleanup(tm.release)
	provider = fmt.Sprintf("  %s: {preset: openai, upstream: %q, auth: {value_env: KEY_%s}, max_wait: 20s}\n", name, server.URL+"/v1", strings.ToUpper(name))
	caller = fmt.Sprintf("  %s: {tokens: [{name: a, sha256: %x}], budgets: {%s: %s}}\n", name, sha256.Sum256([]byte(tm.token())), name, budget)
	return tm, provider, caller
}

func (tm *team) token() string { return "the-token-of-the-team-" + tm.name }

func (tm *team) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	tm.begun.Add(1)
	body, _ := io.ReadAll(r.Body)
	var o order
	_ = json.Unmarshal(body, &o)
	if r.Method == http.MethodPost && r.URL.Path == "/v1/responses" {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = fmt.Fprintf(w, "event: error\ndata: {\"type\":\"error\",\"message\":\"bad key: %s\"}\n\n", r.Header.Get("Authorization"))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path != "/v1/chat/completions" {
		_, _ = io.WriteString(w, `{"id":"1"}`)
		return
	}
	if o.Hold {
		tm.held.Add(1)
		defer tm.held.Add(-1)
		select {
		case <-tm.ended:
		case <-r.Context().Done():
			return
		}
	}
	tm.billed.Add(int64(o.Cost))
	_, _ = fmt.Fprintf(w, `{"usage":{"prompt_tokens":10,"completion_tokens":%d}}`, o.Cost-10)
}

// send sends a request to the next node.
func (tm *team) send(method, path, body string, header ...string) (e2e.Answer, error) {
	node := tm.nodes[tm.next.Add(1)%int64(len(tm.nodes))]
	header = append(header, "Authorization", "Bearer "+tm.token(), "Content-Type", "application/json")
	return tm.Try(method, node+"/"+tm.name+path, body, header...)
}

func (tm *team) chat(o order, header ...string) (e2e.Answer, error) {
	body, _ := json.Marshal(o)
	return tm.send("POST", "/chat/completions", string(body), header...)
}

// serve requires that a request is served.
func (tm *team) serve(o order) {
	tm.t.Helper()
	a, err := tm.chat(o)
	if err != nil || a.Status != http.StatusOK {
		tm.t.Errorf("max_tokens %d: %d %s %v", o.MaxTokens, a.Status, a.Body, err)
	}
}

// hold begins requests, and waits until the provider has them. If mustServe is false they may fail.
func (tm *team) hold(requests int, o order, mustServe bool) {
	tm.t.Helper()
	o.Hold = true
	for range requests {
		tm.calls.Go(func() {
			if mustServe {
				tm.serve(o)
				return
			}
			_, _ = tm.chat(o)
		})
	}
	tm.Eventually("the provider has the requests", func() bool { return tm.held.Load() == int64(requests) })
}

// finish ends the held requests.
func (tm *team) finish() {
	tm.release()
	tm.calls.Wait()
}

// shows waits until the status has such a window in the team's budget, and in its account.
func (tm *team) shows(what string, holds func(w status.Window) bool) {
	tm.t.Helper()
	var windows []status.Window
	e2e.Eventually(tm.t, what, func() bool {
		doc, _ := tm.status.Status(tm.t.Context())
		windows = nil
		for _, b := range doc.Budgets {
			if b.Caller == tm.name {
				windows = append(windows, b.Windows[0].Window, doc.Providers[tm.name].Accounts[0].Windows[0])
			}
		}
		return len(windows) == 2 && holds(windows[0]) && holds(windows[1])
	}, func() string { return fmt.Sprintf("billed %d: %+v", tm.billed.Load(), windows) })
}

// showsTheBill waits until exactly the provider's bill is used.
func (tm *team) showsTheBill() {
	tm.t.Helper()
	tm.shows("the bill is used", func(w status.Window) bool { return w.Used == float64(tm.billed.Load()) && w.Unaccounted == 0 })
}

// isSpent waits until every node refuses the team for the rest of the period.
func (tm *team) isSpent() {
	tm.t.Helper()
	for range tm.nodes {
		tm.Eventually("the budget is spent", func() bool {
			a, _ := tm.chat(order{MaxTokens: 100, Cost: 50}, "X-Proxy-Max-Wait", "0")
			if a.Status == http.StatusOK {
				tm.t.Fatal("a request was served on a spent budget")
			}
			return a.Header.Get("X-Should-Retry") == "false"
		})
	}
}
