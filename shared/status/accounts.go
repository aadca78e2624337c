package status

import (
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/period"
	"apiproxy.internal/shared/wire"
)

// Account is whose quota the requests to a provider use. Amounts are in the plan's unit.
type Account struct {
	Name    string   `json:"name" doc:"The account's name at this provider."`
	Shared  string   `json:"shared,omitempty" doc:"The account's own name, if providers refer to it by use. All that do have one quota."`
	Plan    string   `json:"plan"`
	Unit    string   `json:"unit" doc:"The name of the plan's unit, such as credits."`
	State   string   `json:"state" enum:"ok,paused,spent,no_key,throttled,unaccounted" doc:"paused: by an operator. unaccounted: it serves, but a window has unaccounted units. throttled: the provider has closed a short window. spent: a window has less left than most requests cost, or the provider says that it is used up, until it resets. no_key: none of its keys can be used at all nodes."`
	Windows []Window `json:"windows" nullable:"false" doc:"The windows, longest first."`
	Keys    []Key    `json:"keys" nullable:"false" doc:"The account's keys, in order of use."`
	Breaker *Breaker `json:"breaker" doc:"The account's circuit breaker, or null if it has no upstream of its own."`
}

// Serves reports whether nothing of the account's own state keeps it from being used.
func (a *Account) Serves() bool { return a.State == AccountOK || a.State == AccountUnaccounted }

// IsOpen reports whether the account is not used because its own upstream fails.
func (a *Account) IsOpen() bool { return a.Breaker != nil && a.Breaker.State == "open" }

// The states of an account.
const (
	AccountOK        = "ok"
	AccountPaused    = "paused"
	AccountSpent     = "spent"
	AccountThrottled = "throttled"
	AccountNoKey     = "no_key"
	// AccountUnaccounted serves as AccountOK does, but lost nodes may have spent more than is known.
	AccountUnaccounted = "unaccounted"
)

// Window is a limit of an account in units over a time.
type Window struct {
	Name        string     `json:"name"`
	Limit       float64    `json:"limit"`
	Used        float64    `json:"used" doc:"Used units. For a window that refills continuously, its capacity minus the available units."`
	Foreign     float64    `json:"foreign" doc:"The part of used that was spent outside this cluster, according to an operator. Negative if the entered total is below the cluster's count."`
	Reserved    float64    `json:"reserved" doc:"Unspent units that are allocated to nodes, or about to be. Not included in used."`
	Standby     float64    `json:"standby,omitempty" doc:"Units of a period that nodes may still spend without a controller. Not included in used or reserved."`
	Unaccounted float64    `json:"unaccounted,omitempty" doc:"Units of a period that lost or crashed nodes may have spent. Not included in used. They are withheld, except for standby shares if cluster.lost_after is set, and estimates beyond a tenth of the limit."`
	NoStandby   int        `json:"nodes_without_standby,omitempty" doc:"How many nodes refuse all requests without a controller, because the window is too small to give each node a standby share."`
	ResetsAt    *time.Time `json:"resets_at" doc:"When the window resets; null if it refills continuously."`
	Forecast    *time.Time `json:"forecast_at" doc:"When it will be spent at the pace of the last day, or of the last hour for windows of up to a day; null if not before resets_at."`
	Closed      *Closed    `json:"closed,omitempty" doc:"Present while a response of the provider keeps the window closed."`
	Stated      *Stated    `json:"stated,omitempty" doc:"The limit that the provider states, if it differs from the configured one. The lower of the two applies, and is shown in limit."`

	BeganAt time.Time `json:"began_at,omitzero" doc:"When the window was last reset; absent if it refills continuously."`

	Pacing        *Pacing `json:"pacing,omitempty" doc:"Present while older data is served so that the window lasts."`
	PacingCommand string  `json:"pacing_command,omitempty" doc:"The command that turns pacing on, if the window will be spent early and pacing can help."`
}

// Stated is a limit that the provider has stated for a window.
type Stated struct {
	Limit      float64 `json:"limit"`
	Configured float64 `json:"configured"`
	Source     string  `json:"source" doc:"The source of the limit: a header name, or the text 'usage probe'."`
	Adopt      string  `json:"adopt,omitempty" doc:"The command that makes a higher limit the configured one."`
}

// IsHigher reports whether the provider allows more than is used of it.
func (s *Stated) IsHigher() bool { return s != nil && s.Limit > s.Configured }

// describeStated is nil unless the statement differs from the window's present configuration.
func describeStated(c wire.StoredClosure, plan string, w config.Window) *Stated {
	if c.Stated == c.Configured || c.Configured != int64(w.Configured()) {
		return nil
	}
	s := &Stated{Limit: units(c.Stated), Configured: units(c.Configured), Source: c.Reason}
	if s.IsHigher() {
		s.Adopt = RaiseCommand(plan, w, config.Units(c.Stated))
	}
	return s
}

// Closed says why a provider's response has closed a window or a key, and for how long.
type Closed struct {
	Reason  string     `json:"reason" doc:"slow_down, spent or bad_key; total_unknown on a standalone node whose periods.json was damaged."`
	Message string     `json:"message,omitempty" doc:"The provider's error message."`
	Until   *time.Time `json:"until" doc:"null: until a trial succeeds."`
	TrialAt *time.Time `json:"trial_at" doc:"When a trial request is next allowed; null if the closure ends earlier."`
}

func describeClosed(c wire.StoredClosure) *Closed {
	d := &Closed{Reason: c.Reason, Message: c.Message, Until: moment(c.Until)}
	if c.Until.IsZero() || c.TrialAt.Before(c.Until) {
		d.TrialAt = moment(c.TrialAt)
	}
	return d
}

// Key is a key of an account, by its name.
type Key struct {
	Name   string     `json:"name"`
	State  string     `json:"state" enum:"ok,missing,disabled,rejected" doc:"missing: a node does not have it. disabled: by an operator. rejected: the provider does not accept it."`
	Since  *time.Time `json:"since" doc:"When the key entered this state; null if unknown."`
	Reason string     `json:"reason"`
	Closed *Closed    `json:"closed,omitempty" doc:"Why the provider has rejected the key, and when it is tried again."`

	Verdict Verdict `json:"verdict,omitzero" doc:"Whether the provider accepts the key. Absent if the key is not in use or has no secret, or the nodes are of an older release."`
}

// The states of a key.
const (
	KeyOK       = "ok"
	KeyMissing  = "missing"
	KeyDisabled = "disabled"
	KeyRejected = "rejected"
)

// describeAccounts are the accounts of a provider. unused are the keys that a node does not
// use, as ACCOUNT/KEY.
func describeAccounts(c Cluster, provider string, unused map[string]bool) []Account {
	all, nodes := []Account{}, 0
	for i := range c.Members {
		if c.Window != nil && c.Members[i].State != Gone {
			nodes++
		}
	}
	for _, r := range c.Document.ProviderAccounts(provider) {
		a := Account{Name: r.Label, Plan: r.Plan, Unit: r.Rules.Unit, State: AccountNoKey}
		if r.Name != provider+"/"+r.Label {
			a.Shared = r.Name
		}
		for _, k := range r.Keys {
			key := describeKey(c, wire.KeyClosure(r.Name, k.Name), unused[r.Label+"/"+k.Name])
			key.Name = k.Name
			a.Keys = append(a.Keys, key)
			if key.State == KeyOK {
				a.State = AccountOK
			}
		}
		for _, w := range r.Windows {
			var known period.Status
			if c.Window != nil {
				known, _ = c.Window(w)
			}
			a.Windows = append(a.Windows, describeWindow(w, known))
			a.Windows[len(a.Windows)-1].NoStandby = period.WithoutStandby(w, nodes)
			a.Windows[len(a.Windows)-1].Stated = describeStated(c.Closed[wire.LimitStatement(w.Name)], r.Plan, w)
			a.Windows[len(a.Windows)-1].describePacing(c.Document, provider, w, known)
			by, closed := c.Closed[w.Name]
			if closed {
				a.Windows[len(a.Windows)-1].Closed = describeClosed(by)
			}
			spent := !known.End.IsZero() && known.Limit-known.Used < int64(w.Usual)
			if a.State == AccountOK && (spent || closed && w.Kind == config.Period) {
				a.State = AccountSpent
			}
		}
		if a.State == AccountOK && slices.ContainsFunc(a.Windows, func(w Window) bool { return w.Closed != nil }) {
			a.State = AccountThrottled
		}
		if a.State == AccountOK && slices.ContainsFunc(a.Windows, func(w Window) bool { return w.Unaccounted > 0 }) {
			a.State = AccountUnaccounted
		}
		if _, paused := c.Closed[wire.AccountClosure(r.Name)]; paused {
			a.State = AccountPaused
		}
		if r.Upstream != "" {
			b := breakerOf(c, provider+"/"+r.Label)
			a.Breaker = &b
		}
		all = append(all, a)
	}
	keepDecisivePacing(all)
	return all
}

// describeKey is a key by the name of its closures. A provider's word is about one secret;
// whether that is still the present one is what the nodes know.
func describeKey(c Cluster, name string, unused bool) Key {
	if by, disabled := c.Closed[name]; disabled {
		return Key{State: KeyDisabled, Since: moment(by.Since), Reason: by.Reason}
	}
	if !unused {
		return Key{State: KeyOK}
	}
	for of, by := range c.Closed {
		if by.Name = of; by.RejectedKey() == name {
			return Key{State: KeyRejected, Since: moment(by.Since), Reason: by.Reason, Closed: describeClosed(by)}
		}
	}
	return Key{State: KeyMissing}
}

func describeWindow(w config.Window, s period.Status) Window {
	out := Window{Name: w.Of, Limit: units(int64(w.Limit)), Used: units(s.Used), Foreign: units(s.Foreign), ResetsAt: moment(s.End), Forecast: moment(s.Forecast)}
	if w.Kind == config.Period && !s.End.IsZero() {
		out.BeganAt = w.Calendar.Period(s.End.Add(-time.Nanosecond)).Begin.UTC()
	}
	if w.Kind == config.Period {
		out.Reserved = units(min(s.Unspent, max(int64(w.Limit)-s.Used, 0)))
		out.Unaccounted = units(min(s.Unaccounted, max(int64(w.Limit)-s.Used, 0)))
		out.Standby = units(min(s.Standby, max(int64(w.Limit)-s.Used, 0)))
	}
	return out
}

// units are thousandths as people write them.
func units(thousandths int64) float64 { return float64(thousandths) / float64(config.Unit) }

func moment(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

// HasNoServingAccount reports whether the provider has accounts, and none of them takes requests.
func (p *Provider) HasNoServingAccount() bool {
	return len(p.Accounts) > 0 && !slices.ContainsFunc(p.Accounts, func(a Account) bool { return a.Serves() && !a.IsOpen() })
}
