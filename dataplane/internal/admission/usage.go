package admission

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/admission/usageprobe"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
)

// Usage is where a provider tells what an account has used.
type Usage struct {
	config.Usage
	Name    string // of the account, on the wire
	account *Account
	window  *Window
	target  upstream.Target
	query   string
	Key     *Key // nil = as the account's requests
}

// NewUsage is nil for an account whose provider is not asked.
func NewUsage(a *Account, r *config.ResolvedAccount) *Usage {
	if r.Usage == nil {
		return nil
	}
	url, query, _ := strings.Cut(r.Usage.URL, "?")
	target, err := upstream.ParseTarget(url)
	i := slices.IndexFunc(a.Windows, func(w *Window) bool { return w.Of == r.Usage.Window })
	if err != nil || i < 0 {
		return nil // the configuration was checked
	}
	target.Route = a.Server.Pool.Target().Route
	return &Usage{Usage: *r.Usage, Name: r.Name, account: a, window: a.Windows[i], target: target, query: query}
}

// Limit is that of the window which the provider is asked about.
func (u *Usage) Limit() config.Units { return u.window.Limit }

// IsReady reports whether the window could apply the result of a probe.
func (u *Usage) IsReady(now int64) bool { return !u.window.Part.AwaitsPeriod(now) }

// errNoKey is told where there is no key to ask with, errNotTold where the answer does not
// have what was asked for.
var (
	errNoKey   = errors.New("there is no usable key for the usage probe")
	errNotTold = errors.New("the provider's response contains no usage value; check usage.used of the account")
)

// Ask asks a provider what an account has used, and corrects its window.
func (u *Usage) Ask(clock func() int64, dial upstream.DialFunc) error {
	begin, key := clock(), u.Key
	if key == nil {
		key = u.account.UsableKey(begin, nil)
	}
	if key == nil || key.Credential == nil || key.Disabled(begin) {
		return errNoKey
	}
	answer, err := usageprobe.Ask(&usageprobe.Question{Target: u.target, Query: u.query, Credential: key.Credential, Filter: key.RequestFields}, dial)
	if err == nil && !u.hear(begin, clock(), answer) {
		err = fmt.Errorf("status %d: %w", answer.Status, errNotTold)
	}
	return err
}

// hear takes in what the provider has answered at now to a question that was sent at begin.
// It reports false if that does not tell what is used.
func (u *Usage) hear(begin, now int64, a usageprobe.Answer) bool {
	if m := u.account.Signals; m != nil {
		said := signal.Answer{Status: a.Status, Fields: a.Fields, Body: a.Body}
		if s := m.Match(&said); s != nil && s.Means == signal.Spent {
			for _, i := range s.Windows {
				u.account.Windows[i].closeBy(s, &said, time.Now(), begin, now)
			}
			return true
		}
	}
	r, ok := usageprobe.Read(a.Body, &u.Usage)
	if !ok || a.Status != 200 {
		return false
	}
	if !r.AsOf.IsZero() {
		begin -= max(int64(time.Since(r.AsOf)), 0)
	}
	w := u.window
	if !w.believe(now, r.Limit, "usage probe", "") && min(r.Limit, w.Configured()) != w.Limit {
		return true // The window is about to change, and is probed again then.
	}
	w.Part.Tell(now, lease.Told{Begin: begin, Used: w.used(r.Limit, cmp.Or(r.Limit, w.Limit)-r.Used), Probe: true})
	if r.Used+w.Usual <= w.Limit && w.Closure.SpentAt() < begin {
		u.window.Closure.Reopen(begin)
	}
	return true
}
