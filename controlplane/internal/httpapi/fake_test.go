package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/status"
)

// fake is a cluster of which only the configuration is real.
type fake struct {
	mu        sync.Mutex
	revisions []document.Published // oldest first
	between   func()               // runs once between the reading and the writing of an update
	fail      error                // of everything
	ready     error
	applied   func(ctx context.Context, revision uint64) Applied
	breakers  map[string]status.Breaker
	nodes     []Node
	events    chan events.Event
	after     uint64                      // of the last subscription
	cancelled chan struct{}               // a subscription has ended
	writes    int                         // whatever changed something
	purge     Purge                       // the last one
	waited    time.Duration               // that its caller was ready to wait
	pending   []Pending                   // of purges
	used      map[WindowName]config.Units // that were set
}

func newFake() *fake {
	doc := config.Default()
	opened := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	return &fake{
		revisions: []document.Published{{Revision: 1, Time: opened, Author: "controller", Reason: "first start", Config: doc}},
		breakers: map[string]status.Breaker{
			"zerion":    {State: "closed"},
			"coingecko": {State: "open", Failures: 5, OpenedAt: &opened, RetryAt: &opened},
			"alchemy":   {State: "closed"},
		},
		nodes: []Node{
			{Node: status.Node{ID: "n1", Incarnation: "a", State: status.Live, Mode: status.Leased, Revision: 1}},
			{Node: status.Node{ID: "n2", Incarnation: "b", State: status.Suspect, Mode: status.Holding, Revision: 1}, Shares: map[string]status.Share{"zerion": {Rate: 100, Burst: 166}}},
		},
		events:    make(chan events.Event, 8),
		cancelled: make(chan struct{}, 8),
	}
}

func (f *fake) revision() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.revisions[len(f.revisions)-1].Revision
}

func (f *fake) Current(context.Context) (document.Published, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.revisions[len(f.revisions)-1], f.fail
}

func (f *fake) Cached() *config.Document {
	p, _ := f.Current(context.Background())
	return p.Config
}

func (f *fake) Update(ctx context.Context, author, reason string, next func(document.Published) (*config.Document, error)) (uint64, error) {
	for {
		current, err := f.Current(ctx)
		if err != nil {
			return 0, err
		}
		doc, err := next(current)
		if err != nil {
			return 0, err
		}
		f.mu.Lock()
		between := f.between
		f.between = nil
		f.mu.Unlock()
		if between != nil {
			between()
		}
		f.mu.Lock()
		if last := f.revisions[len(f.revisions)-1].Revision; last == current.Revision {
			f.writes++
			f.revisions = append(f.revisions, document.Published{Revision: last + 1, Time: time.Now(), Author: author, Reason: reason, Config: doc})
			f.mu.Unlock()
			return last + 1, nil
		}
		f.mu.Unlock()
	}
}

func (f *fake) Applied(ctx context.Context, revision uint64) Applied {
	if f.applied != nil {
		return f.applied(ctx, revision)
	}
	return Applied{Nodes: 3, Applied: 3}
}

func (f *fake) Revisions(context.Context) ([]document.Published, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Clone(f.revisions)
	slices.Reverse(all)
	return all, f.fail
}

func (f *fake) Revision(_ context.Context, n uint64) (document.Published, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.revisions {
		if r.Revision == n {
			return r, f.fail
		}
	}
	return document.Published{}, fmt.Errorf("%w: revision %d", ErrUnknown, n)
}

func (f *fake) Admit(_ context.Context, _, _ *config.Document) ([]config.Problem, error) {
	return nil, nil
}

func (f *fake) Advise(doc *config.Document) []config.Problem {
	if l := doc.RateLimit.Global; l != nil && l.Burst == 1 {
		return []config.Problem{{Path: "rate_limit.global", Message: "is thin"}}
	}
	return nil
}

func (f *fake) Nodes() []Node { return f.nodes }

func (f *fake) ForgetRestored(context.Context) ([]string, error) {
	if f.fail != nil {
		return nil, f.fail
	}
	f.write()
	return []string{"n2"}, nil
}

func (f *fake) ConfirmDeath(_ context.Context, node, _, _ string) (string, error) {
	i := slices.IndexFunc(f.nodes, func(n Node) bool { return n.ID == node })
	switch {
	case f.fail != nil:
		return "", f.fail
	case i < 0:
		return "", fmt.Errorf("%w: no node %.64q; /api/v1/nodes lists them", ErrUnknown, node)
	case f.nodes[i].State == status.Live:
		return "", fmt.Errorf("%w: node %s is live; stop it first", ErrConflict, node)
	}
	f.write()
	return status.Gone, nil
}

func (f *fake) write() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes++
}

func (f *fake) Breakers() map[string]status.Breaker {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.breakers)
}

func (f *fake) FailingRoutes() map[string][]string { return nil }

func (f *fake) set(provider string, b status.Breaker) (status.Breaker, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.breakers[provider]; !ok {
		return b, fmt.Errorf("%w: no provider %.64q", ErrUnknown, provider)
	}
	if f.fail == nil {
		f.breakers[provider] = b
		f.writes++
	}
	return b, f.fail
}

func (f *fake) Trip(_ context.Context, provider string, ttl time.Duration, author, reason string) (status.Breaker, error) {
	forced := status.Forced{State: "open", Reason: reason, Author: author}
	if ttl > 0 {
		forced.Until = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).Add(ttl)
	}
	return f.set(provider, status.Breaker{State: "open", Forced: &forced})
}

func (f *fake) Reset(_ context.Context, provider, _, _ string) (status.Breaker, error) {
	return f.set(provider, status.Breaker{State: "closed"})
}

func (f *fake) Auto(_ context.Context, provider, _, _ string) (status.Breaker, error) {
	return f.set(provider, status.Breaker{State: "half_open"})
}

func (f *fake) Purge(_ context.Context, p Purge, _, _ string) (string, error) {
	if f.fail == nil {
		f.write()
		f.purge = p
	}
	return "K3", f.fail
}

func (f *fake) Purged(ctx context.Context, id string) Purged {
	deadline, _ := ctx.Deadline()
	f.waited = time.Until(deadline).Round(time.Second)
	return Purged{Done: []PurgedNode{{ID: "n1", Entries: 40}, {ID: "n2", Entries: 2}}, Pending: f.pending}
}

func (f *fake) SetUsed(_ context.Context, w WindowName, used config.Units, _, _ string) (func(context.Context) []string, error) {
	if w != alchemyMonth && w != (WindowName{Caller: "checkout", Provider: "zerion", Window: "day"}) {
		return nil, fmt.Errorf("%w: no window %v", ErrUnknown, w)
	}
	if f.fail == nil {
		f.write()
		f.used = map[WindowName]config.Units{w: used}
	}
	return func(context.Context) []string { return []string{"n2"} }, f.fail
}

var alchemyMonth = WindowName{Provider: "alchemy", Account: "main", Window: "month"}

func (f *fake) Suspend(_ context.Context, h Holder, out bool, s Suspension) (func(context.Context) []string, error) {
	if h.Caller != "checkout" && h.Node != "n1" && (h.Provider != "alchemy" || h.Account != "main" || h.Key != "" && h.Key != "a") {
		return nil, fmt.Errorf("%w: no account %v", ErrUnknown, h)
	}
	if f.fail == nil {
		f.write()
	}
	return func(ctx context.Context) []string {
		deadline, _ := ctx.Deadline()
		f.waited = time.Until(deadline).Round(time.Second)
		return []string{"n2"}
	}, f.fail
}

func (*fake) DisabledCallers() map[string]Suspension { return nil }

func (f *fake) Status() status.Document {
	renewal := time.Date(2026, 11, 15, 0, 0, 0, 0, time.UTC)
	accounts := []status.Account{{
		Name: "main", Plan: "alchemy-free", Unit: "CU", State: status.AccountOK,
		Windows: []status.Window{{Name: "month", Limit: 30e6, Used: float64(f.used[alchemyMonth] / config.Unit), ResetsAt: &renewal}},
		Keys:    []status.Key{{Name: "a", State: status.KeyOK}},
	}}
	limit := &status.Limit{Rate: 300, Burst: 500}
	return status.Document{
		GeneratedAt: time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC),
		Config:      status.Config{Revision: f.revision(), Author: "admin"},
		Nodes:       []status.Node{f.nodes[0].Node},
		Limits:      status.Limits{Global: limit},
		Providers:   map[string]status.Provider{"zerion": {State: "closed", Limit: limit, Credential: "ok", Accounts: []status.Account{}}, "alchemy": {State: "open", Accounts: accounts}},
	}
}

func (f *fake) Ready() error { return f.ready }

func (f *fake) Subscribe(after uint64) (<-chan events.Event, func()) {
	f.mu.Lock()
	f.after = after
	f.mu.Unlock()
	return f.events, sync.OnceFunc(func() { f.cancelled <- struct{}{} })
}

// page stands in for the status page.
type page struct{}

func (page) Render(w io.Writer, doc status.Document, languages, _ string) error {
	_, err := fmt.Fprintf(w, "<!doctype html><title>revision %d</title>%s", doc.Config.Revision, languages)
	return err
}

func (page) Assets() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, cmp.Or(strings.TrimPrefix(r.URL.Path, "/status/assets/"), "none"))
	})
}

func (page) CSP() string { return "default-src 'self'" }

func (f *fake) Explain(_ context.Context, id string) ([]explain.Request, []string) {
	if id != "known" {
		return nil, []string{"n2"}
	}
	r := explain.Request{Node: "n1", RequestID: id, Provider: "zerion", Limits: []explain.Limit{{Name: "global"}}, Accounts: []explain.Account{}, Cache: explain.Cache{Answer: "hit"}}
	r.Words()
	return []explain.Request{r}, []string{"n2"}
}

func (f *fake) Preview(_ context.Context, q explain.Question) (explain.Request, error) {
	if q.Node == "n9" {
		return explain.Request{}, fmt.Errorf("%w: no node n9", ErrUnknown)
	}
	r := explain.Request{Node: "n1", Method: q.Method, Path: q.Target, Destination: strings.Join(q.Fields, "|")}
	r.Words()
	return r, f.fail
}

// Usage is one row that says what was asked.
func (f *fake) Usage(_ context.Context, q usage.Query) ([]usage.Row, error) {
	by, from, to := q.By, q.From, q.To
	return []usage.Row{{Key: by + " " + from + " " + to, Requests: 3, Charged: 26 * config.Unit, Refused: 500, Saved: 0}}, f.fail
}
