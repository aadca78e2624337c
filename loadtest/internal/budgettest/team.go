package budgettest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

// Team is a caller with a budget at a provider of its own, which has the preset openai.
type Team struct {
	*e2e.Client
	*Deployment
	Name string
	// billed is the provider's own count of tokens. held is the number of requests that it holds.
	billed, held atomic.Int64
	// Begun is the number of requests whose head has reached the provider.
	Begun atomic.Int64
	// release ends the held requests.
	release func()
	ended   chan struct{}
	calls   sync.WaitGroup
	next    atomic.Int64
}

// Order is a chat request. The prompt tells the provider what to do.
type Order struct {
	MaxTokens int    `json:"max_tokens"`
	Cost      int    `json:"cost"`
	Hold      bool   `json:"hold"`
	Input     string `json:"input,omitempty"`
}

// newTeam starts the team's provider, and returns the entries of the configuration.
func newTeam(t *testing.T, name, budget string) (tm *Team, provider, caller string) {
	tm = &Team{Client: e2e.NewClient(t), Name: name, ended: make(chan struct{})}
	tm.release = sync.OnceFunc(func() { close(tm.ended) })
	server := e2e.NewServer(t, tm)
	t.Cleanup(tm.release)
	provider = fmt.Sprintf("  %s: {preset: openai, upstream: %q, auth: {value_env: KEY_%s}, max_wait: 20s}\n", name, server.URL+"/v1", strings.ToUpper(name))
	caller = fmt.Sprintf("  %s: {tokens: [{name: a, sha256: %x}], budgets: {%s: %s}}\n", name, sha256.Sum256([]byte(tm.Token())), name, budget)
	return tm, provider, caller
}

// Token identifies the team as a caller.
func (tm *Team) Token() string { return "the-token-of-the-team-" + tm.Name }

func (tm *Team) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	tm.Begun.Add(1)
	body, _ := io.ReadAll(r.Body)
	var o Order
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
func (tm *Team) send(method, path, body string, header ...string) (e2e.Answer, error) {
	node := tm.Nodes[tm.next.Add(1)%int64(len(tm.Nodes))]
	header = append(header, "Authorization", "Bearer "+tm.Token(), "Content-Type", "application/json")
	return tm.Try(method, node+"/"+tm.Name+path, body, header...)
}

// Chat sends an order to the next node.
func (tm *Team) Chat(o Order, header ...string) (e2e.Answer, error) {
	body, _ := json.Marshal(o)
	return tm.send("POST", "/chat/completions", string(body), header...)
}

// Serve requires that a request is served.
func (tm *Team) Serve(o Order) {
	tm.T.Helper()
	a, err := tm.Chat(o)
	if err != nil || a.Status != http.StatusOK {
		tm.T.Errorf("max_tokens %d: %d %s %v", o.MaxTokens, a.Status, a.Body, err)
	}
}

// Hold begins requests, and waits until the provider has them. If mustServe is false they may fail.
func (tm *Team) Hold(requests int, o Order, mustServe bool) {
	tm.T.Helper()
	o.Hold = true
	for range requests {
		tm.calls.Go(func() {
			if mustServe {
				tm.Serve(o)
				return
			}
			_, _ = tm.Chat(o)
		})
	}
	tm.Eventually("the provider has the requests", func() bool { return tm.held.Load() == int64(requests) })
}

// Finish ends the held requests.
func (tm *Team) Finish() {
	tm.release()
	tm.calls.Wait()
}

// status is empty while its server is unavailable.
func (tm *Team) status() (doc status.Document) {
	a, _ := tm.Try("GET", tm.StatusURL+"/status?format=json", "")
	_ = json.Unmarshal([]byte(a.Body), &doc)
	return doc
}

// shows waits until the status has such a window in the team's budget, and in its account.
func (tm *Team) shows(what string, holds func(w status.Window) bool) {
	tm.T.Helper()
	var windows []status.Window
	e2e.Eventually(tm.T, what, func() bool {
		doc := tm.status()
		windows = nil
		for _, b := range doc.Budgets {
			if b.Caller == tm.Name {
				windows = append(windows, b.Windows[0].Window, doc.Providers[tm.Name].Accounts[0].Windows[0])
			}
		}
		return len(windows) == 2 && holds(windows[0]) && holds(windows[1])
	}, func() string { return fmt.Sprintf("billed %d: %+v", tm.billed.Load(), windows) })
}

// ShowsTheBill waits until exactly the provider's bill is used.
func (tm *Team) ShowsTheBill() {
	tm.T.Helper()
	tm.shows("the bill is used", func(w status.Window) bool { return w.Used == float64(tm.billed.Load()) && w.Unaccounted == 0 })
}

// isSpent waits until every node refuses the team for the rest of the period.
func (tm *Team) isSpent() {
	tm.T.Helper()
	for range tm.Nodes {
		tm.Eventually("the budget is spent", func() bool {
			a, _ := tm.Chat(Order{MaxTokens: 100, Cost: 50}, "X-Proxy-Max-Wait", "0")
			if a.Status == http.StatusOK {
				tm.T.Fatalf("a request was served on a spent budget: %s", a.Body)
			}
			return a.Header.Get("X-Should-Retry") == "false"
		})
	}
}
