package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/shared/status"
)

const token = "let-me-in"

// controller is a stand-in for the controller: the page as the real one serves
// it, a document that the test changes, and an API that remembers what it got.
type controller struct {
	*httptest.Server
	mu     sync.Mutex
	page   statusview.Page
	calls  []call
	hold   chan struct{} // the page's script is not answered before this is closed; may be nil
	broken bool          // the page's script gets something else
	lastID uint64
}

// call is one request of a form.
type call struct {
	line, body, author, reason string
}

func startController(t *testing.T, page statusview.Page) *controller {
	t.Helper()
	c := &controller{page: page}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /status", c.show)
	mux.Handle("GET "+statusview.AssetsPath, statusview.Assets())
	mux.HandleFunc("GET /health", c.health)
	mux.HandleFunc("GET /api/v1/limits", c.limits)
	mux.HandleFunc("PUT /api/v1/limits/{limit...}", c.putLimit)
	mux.HandleFunc("POST /api/v1/breakers/{provider}/{action}", c.postBreaker)
	mux.HandleFunc("GET /api/v1/accounts", c.accounts)
	mux.HandleFunc("POST /api/v1/accounts/{provider}/{account}/{action...}", c.postAccount)
	c.Server = httptest.NewServer(mux)
	t.Cleanup(func() {
		c.CloseClientConnections()
		c.Close()
	})
	return c
}

func (c *controller) show(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Security-Policy", statusview.CSP)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if r.URL.Query().Get("format") == "html" && c.spoil(w, r) {
		return
	}
	page := c.source()
	page.Languages, page.Filter = r.URL.Query().Get("lang"), r.URL.Query().Get("filter")
	_ = statusview.Render(w, page)
}

// source gives the document the time of now, as a live controller would.
func (c *controller) source() statusview.Page {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.page
	p.Events = slices.Clone(p.Events)
	p.Status.Nodes = slices.Clone(p.Status.Nodes)
	p.Status.Providers = maps.Clone(p.Status.Providers)
	if p.Status.GeneratedAt.IsZero() {
		p.Status.GeneratedAt = time.Now()
	}
	return p
}

// change changes what the controller knows.
func (c *controller) change(f func(p *statusview.Page)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.page)
}

// spoil does to the script's request what the test wants and reports whether it
// has answered it.
func (c *controller) spoil(w http.ResponseWriter, r *http.Request) bool {
	c.mu.Lock()
	hold, broken := c.hold, c.broken
	c.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-r.Context().Done():
		}
	}
	if broken {
		io.WriteString(w, "<p>a page of another kind</p>")
	}
	return broken
}

// holdPage makes the controller silent for the page's script until release.
func (c *controller) holdPage() (release func()) {
	hold := make(chan struct{})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold = hold
	return func() {
		c.mu.Lock()
		c.hold = nil
		c.mu.Unlock()
		close(hold)
	}
}

// tell makes an event the newest one.
func (c *controller) tell(name, data string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	c.page.Events = slices.Insert(c.page.Events, 0, statusview.Event{ID: 100 + c.lastID, Name: name, Data: json.RawMessage(data)})
}

func (c *controller) health(w http.ResponseWriter, _ *http.Request) {
	io.WriteString(w, `{"status":"ok","version":"v1.2.0"}`)
}

func (c *controller) limits(w http.ResponseWriter, _ *http.Request) {
	io.WriteString(w, `{"global":{"rate":1000,"burst":2000},"per_ip":null,"per_provider":{"alchemy":{"rate":"5/m","burst":5}}}`)
}

// allowed records a call and refuses it without the token.
func (c *controller) allowed(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
	body, _ = io.ReadAll(r.Body)
	c.mu.Lock()
	c.calls = append(c.calls, call{r.Method + " " + r.URL.RequestURI(), string(body), r.Header.Get("X-Change-Author"), r.Header.Get("X-Change-Reason")})
	c.mu.Unlock()
	if r.Header.Get("Authorization") != "Bearer "+token {
		refuse(w, http.StatusUnauthorized, `{"title":"unauthorized"}`)
		return nil, false
	}
	return body, true
}

func refuse(w http.ResponseWriter, code int, body string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(code)
	io.WriteString(w, body)
}

func (c *controller) putLimit(w http.ResponseWriter, r *http.Request) {
	body, ok := c.allowed(w, r)
	if !ok {
		return
	}
	var in struct {
		Rate  any
		Burst int64
	}
	rate := 0.0
	if json.Unmarshal(body, &in) == nil {
		switch v := in.Rate.(type) {
		case float64:
			rate = v
		case string:
			if _, err := fmt.Sscanf(v, "%f/m", &rate); err == nil {
				rate /= 60
			}
		}
	}
	if rate == 0 {
		refuse(w, http.StatusBadRequest, `{"title":"the document is refused","problems":[{"path":"rate_limit.global.rate","message":"\"many\" is not a valid rate","remedy":"write a number per second"},{"path":"rate_limit.global.burst","message":"is too small","remedy":""}]}`)
		return
	}
	limit := &status.Limit{Rate: rate, Burst: in.Burst, Available: in.Burst}
	c.change(func(p *statusview.Page) {
		switch name, provider := strings.CutPrefix(r.PathValue("limit"), "per_provider/"); {
		case provider:
			pr := p.Status.Providers[name]
			pr.Limit = limit
			p.Status.Providers = maps.Clone(p.Status.Providers)
			p.Status.Providers[name] = pr
		case name == "global":
			p.Status.Limits.Global = limit
		default:
			p.Status.Limits.PerIP = limit
		}
		p.Status.Config.Revision++
		for i := range p.Status.Nodes {
			p.Status.Nodes[i].Revision++
		}
	})
	io.WriteString(w, `{"revision":8,"nodes":3,"applied":3}`)
}

func (c *controller) postBreaker(w http.ResponseWriter, r *http.Request) {
	body, ok := c.allowed(w, r)
	if !ok {
		return
	}
	var in struct{ Reason, TTL string }
	_ = json.Unmarshal(body, &in)
	name, action := r.PathValue("provider"), r.PathValue("action")
	c.change(func(p *statusview.Page) {
		pr := p.Status.Providers[name]
		p.Status.Providers = maps.Clone(p.Status.Providers)
		switch action {
		case "trip":
			now, ttl := time.Now(), time.Duration(0)
			ttl, _ = time.ParseDuration(in.TTL)
			pr.State, pr.Breaker = "open", status.Breaker{State: "open", OpenedAt: &now, Forced: &status.Forced{State: "open",
				Reason: in.Reason, Author: r.Header.Get("X-Change-Author"), Until: now.Add(ttl)}}
		case "reset":
			pr.State, pr.Breaker = "closed", status.Breaker{State: "closed"}
		case "auto":
			pr.State, pr.Breaker = "half_open", status.Breaker{State: "half_open"}
		}
		p.Status.Providers[name] = pr
	})
	io.WriteString(w, `{}`)
}

func (c *controller) accounts(w http.ResponseWriter, _ *http.Request) {
	type account struct {
		Provider string `json:"provider"`
		status.Account
	}
	all := []account{}
	for name, p := range c.source().Status.Providers {
		for _, a := range p.Accounts {
			all = append(all, account{name, a})
		}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"accounts": all})
}

func (c *controller) postAccount(w http.ResponseWriter, r *http.Request) {
	if _, ok := c.allowed(w, r); !ok {
		return
	}
	c.change(func(p *statusview.Page) {
		accounts := slices.Clone(p.Status.Providers[r.PathValue("provider")].Accounts)
		a := &accounts[slices.IndexFunc(accounts, func(a status.Account) bool { return a.Name == r.PathValue("account") })]
		switch action := r.PathValue("action"); action {
		case "pause":
			a.State = status.AccountPaused
		case "resume":
			a.State = status.AccountOK
		default:
			a.Keys = slices.Clone(a.Keys)
			a.Keys[0].State = map[bool]string{true: status.KeyDisabled, false: status.KeyOK}[strings.HasSuffix(action, "/disable")]
			a.Keys[0].Reason = r.Header.Get("X-Change-Reason")
		}
		pr := p.Status.Providers[r.PathValue("provider")]
		pr.Accounts = accounts
		p.Status.Providers = maps.Clone(p.Status.Providers)
		p.Status.Providers[r.PathValue("provider")] = pr
	})
	io.WriteString(w, `{"pending":[]}`)
}

// lastCall is the newest request of a form.
func (c *controller) lastCall(t *testing.T) call {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.calls) == 0 {
		t.Fatal("no form was sent")
	}
	return c.calls[len(c.calls)-1]
}
