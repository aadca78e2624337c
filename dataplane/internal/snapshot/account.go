package snapshot

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/admission/tally"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// Account is whose quota the requests to a provider use, and what they cost by its plan.
type Account struct {
	Name     string // among the provider's accounts
	Server   *Server
	Keys     []*Key    // in the order in which they are used
	Windows  []*Window // the longest first, as in price.Prices
	Prices   *price.Matcher
	Terms    *price.Terms
	Signals  *signal.Matcher // nil = the plan has none
	Counters []signal.Counter
	Units    *metrics.Units
	Tally    *tally.Tally
	Usage    *Usage           // nil = the provider is not asked for it
	paused   *closure.Closure // by operators
}

// Window is a limit of an account in units over a time.
type Window struct {
	config.Window
	Part    *lease.Window // what this node may spend of it
	Closure *closure.Closure
	// Reassigned says that a later configuration has given Part to another account.
	Reassigned *atomic.Bool
	Policy     limit.Policy
	PolicyName string
	// What a caller is told whom the window refuses: it is used up, the provider has closed
	// it, or it can never pay that.
	Exhausted, Closed, TooDear string
}

// applyAccounts brings the accounts of a provider into force.
func (s *State) applyAccounts(plan *Plan, accounts []config.ResolvedAccount, p *config.Provider, servers map[string]*Server, now int64) {
	plan.MostLeft, plan.ShowAccount = p.Pick == config.PickMostLeft, p.ShowAccount
	if p.StretchTTL != nil {
		plan.stretch = *p.StretchTTL
	}
	own := false
	for i := range accounts {
		r := &accounts[i]
		a := &Account{
			Name:     r.Label,
			Server:   plan.Server,
			Prices:   price.Compile(r.Rules),
			Terms:    price.NewTerms(r.Rules),
			Signals:  signal.Compile(r.Rules, p.Signals...),
			Counters: signal.CompileCounters(r.Rules),
			Units:    plan.Metrics.Units(r.Label),
			Tally:    s.tallies.Of(plan.Name, r.Name, r.Plan, r.Rules.RuleNames()),
			paused:   s.closures.Get(wire.AccountClosure(r.Name)),
		}
		if r.Upstream != "" {
			a.Server, own = servers[r.Name], true
		}
		for _, key := range r.Keys {
			k := s.newKey(key.Name, key.Auth, p)
			k.closureName = wire.KeyClosure(r.Name, key.Name)
			k.rejected, k.disabled = s.closures.Get(wire.RejectionClosure(k.closureName, k.Credential.Fingerprint())), s.closures.Get(k.closureName)
			a.Keys = append(a.Keys, k)
			if plan.Key == nil || plan.Credential == nil && k.Credential != nil {
				plan.Key = k
			}
		}
		for _, w := range r.Windows {
			a.Windows = append(a.Windows, s.applyWindow(w, r.Rules, now))
		}
		s.applyUsage(a, r, p)
		plan.Accounts = append(plan.Accounts, a)
		if !slices.Contains(plan.servers, a.Server) {
			plan.servers = append(plan.servers, a.Server)
		}
	}
	if !own {
		plan.servers = nil
	}
}

func (s *State) applyWindow(w config.Window, plan *config.Plan, now int64) *Window {
	per := plan.Windows[w.Of].Per
	length := per.Length()
	if length == 0 {
		length = 30 * 24 * time.Hour // RateLimit-Policy wants a number for a month, too
	}
	policy := w.Account + "/" + w.Of
	of := fmt.Sprintf("the window %s of account %s", w.Of, w.Account)
	if s.reassigned[w.Name] == nil {
		s.reassigned[w.Name] = new(atomic.Bool)
	}
	return &Window{
		Reassigned: s.reassigned[w.Name],
		Window:     w,
		Part:       s.window(w, now),
		Closure:    s.closures.Get(w.Name),
		Policy:     limit.NewQuota(policy, int64(w.Limit/config.Unit), length, plan.Unit),
		PolicyName: policy,
		Exhausted:  fmt.Sprintf("%s, %s %s per %s, is used up", of, w.Limit, plan.Unit, per),
		Closed:     of + " is closed: the provider has refused requests for it",
		TooDear:    fmt.Sprintf("the request costs more than %s can ever pay at once, which is %s %s; a JSON-RPC batch may be sent in parts", of, w.Most, plan.Unit),
	}
}

// Blocks is for how long the provider has closed the window to a request of that cost; 0 if it
// is open, or the request could be its trial. Only one that costs units proves anything.
func (w *Window) Blocks(now int64, cost config.Units) int64 {
	left := w.Closure.Left(now)
	if left >= int64(quota.FirstTrial) && w.Part.ResetSince(w.Closure.SpentAt()) {
		w.Closure.Reopen(now)
	}
	if left == 0 || cost > 0 && w.Closure.Admits(now) {
		return 0
	}
	return w.Closure.Left(now)
}

// Refusal tells a caller why the window cannot pay cost with so many whole units left.
func (w *Window) Refusal(cost config.Units, left int64, resets time.Time) string {
	if w.Kind != config.Period {
		return w.Exhausted
	}
	when := resets.UTC().Round(time.Second).Format("on 2 January at 15:04 UTC")
	return fmt.Sprintf("%s: the request costs %s, %d left, resets %s", w.Exhausted, cost, left, when)
}
