package status

import (
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// Account is whose quota the requests to a provider use. Amounts are in the plan's unit.
type Account struct {
	Name    string   `json:"name" doc:"The account's name at this provider."`
	Shared  string   `json:"shared,omitempty" doc:"The name of the shared account, if providers reference it with the use setting. Those providers share one quota."`
	Plan    string   `json:"plan"`
	Unit    string   `json:"unit" doc:"The name of the plan's unit, such as credits."`
	State   string   `json:"state" enum:"ok,paused,spent,no_key,throttled,unaccounted" doc:"paused: paused by an operator. unaccounted: serving, but lost nodes may have used quota without reporting it. throttled: temporarily rate limited by the provider. spent: a window refuses requests until it resets. no_key: no key is usable on all nodes."`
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
	Foreign     float64    `json:"foreign" doc:"The portion of used that an operator or the provider reported as consumed outside this cluster. Negative if the reported total is below the cluster's count."`
	Reserved    float64    `json:"reserved" doc:"Unspent units that are allocated to nodes, or about to be. Not included in used."`
	Standby     float64    `json:"standby,omitempty" doc:"Quota units that nodes may still spend in this period if no controller is reachable. Not included in used or reserved."`
	Unaccounted float64    `json:"unaccounted,omitempty" doc:"Quota units that lost or crashed nodes may have spent in this period, and the use assumed since a restored backup. Not included in used. They are not reallocated, except for the shares of forgotten nodes, those of a minute if cluster.lost_after is set, and estimates above 10% of the limit."`
	NoStandby   int        `json:"nodes_without_standby,omitempty" doc:"The number of nodes that would refuse all requests during a controller outage, because the quota is too small to give each node a standby share."`
	ResetsAt    *time.Time `json:"resets_at" doc:"When the window resets; null if it refills continuously."`
	Forecast    *time.Time `json:"forecast_at" doc:"When the quota will run out at the usage rate of the last day (the last hour for windows of up to a day); null if it lasts until resets_at."`
	Closed      *Closed    `json:"closed,omitempty" doc:"Present while requests are blocked because the provider reported this window's quota or rate limit as exceeded."`
	Stated      *Stated    `json:"stated,omitempty" doc:"The limit reported by the provider, if it differs from the configured one. The lower of the two applies, and is shown in limit."`

	Tightest bool `json:"tightest,omitempty" doc:"The window is the account's lowest rate, and the provider's rate limit allows more."`

	BeganAt time.Time `json:"began_at,omitzero" doc:"When the window was last reset; absent if it refills continuously."`

	Spent       bool      `json:"spent,omitempty" doc:"The window refuses requests until it resets."`
	Low         bool      `json:"low,omitempty" doc:"The window is beyond its warn, and its use is ahead of the elapsed share of the period."`
	CorrectedAt time.Time `json:"corrected_at,omitzero" doc:"When an operator last entered the total of this period."`

	Pacing        *Pacing `json:"pacing,omitempty" doc:"Present while pacing extends cache TTLs to make the quota last until it resets."`
	PacingCommand string  `json:"pacing_command,omitempty" doc:"The command that enables pacing, if the quota will run out early and pacing can help."`
}

// Stated is a limit that the provider has stated for a window.
type Stated struct {
	Limit      float64 `json:"limit"`
	Configured float64 `json:"configured"`
	Source     string  `json:"source" doc:"The source of the limit: a header name, or the text 'usage probe'."`
	Adopt      string  `json:"adopt,omitempty" doc:"The command that raises the configured limit to the one that the provider reports."`
	Overage    string  `json:"overage,omitempty" doc:"The command that makes the usage probe ignore this lower limit, for an account with paid overage."`
}

// IsHigher reports whether the provider allows more than is used of it.
func (s *Stated) IsHigher() bool { return s != nil && s.Limit > s.Configured }

// describeStated is nil unless the statement differs from the window's present configuration.
func describeStated(c wire.StoredClosure, provider string, a *config.ResolvedAccount, w config.Window) *Stated {
	if c.Stated == c.Configured || c.Configured != int64(w.Configured()) {
		return nil
	}
	s := &Stated{Limit: units(c.Stated), Configured: units(c.Configured), Source: c.Reason}
	if s.IsHigher() {
		s.Adopt = RaiseCommand(a.Plan, w, config.Units(c.Stated))
	} else {
		s.Overage = a.OverageCommand(provider, w.Of)
	}
	return s
}

// Closed says why a provider's response has closed a window or a key, and for how long.
type Closed struct {
	Reason  string     `json:"reason" doc:"Why requests are blocked: slow_down (rate limited), spent (quota exhausted), bad_key (key rejected) or total_unknown (a standalone node's periods.json was corrupt)."`
	Message string     `json:"message,omitempty" doc:"The provider's error message."`
	Until   *time.Time `json:"until" doc:"When the block expires; null if it lasts until a trial request succeeds."`
	TrialAt *time.Time `json:"trial_at" doc:"When the next trial request is allowed; null if the block expires first."`
}

func describeClosed(c wire.StoredClosure) *Closed {
	d := &Closed{Reason: c.Reason, Message: c.Message, Until: Moment(c.Until)}
	if c.Until.IsZero() || c.TrialAt.Before(c.Until) {
		d.TrialAt = Moment(c.TrialAt)
	}
	return d
}

// Key is a key of an account, by its name.
type Key struct {
	Name   string     `json:"name"`
	State  string     `json:"state" enum:"ok,missing,disabled,rejected,not permitted" doc:"missing: not set on at least one node. not permitted: --bind-keys keeps it from its destination on at least one node. disabled: disabled by an operator. rejected: rejected by the provider."`
	Since  *time.Time `json:"since" doc:"When the key entered this state; null if unknown."`
	Reason string     `json:"reason"`
	Closed *Closed    `json:"closed,omitempty" doc:"Why the provider has rejected the key, and when it is tried again."`

	Verdict Verdict `json:"verdict,omitzero" doc:"Whether the provider accepts the key. Absent if the key is not in use or has no secret."`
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
func describeAccounts(c Cluster, provider string, unused map[string]bool, effect *wire.Pacing) []Account {
	all, nodes := []Account{}, 0
	for i := range c.Members {
		if c.Window != nil && c.Members[i].State != Gone {
			nodes++
		}
	}
	tightest := c.Document.TightestRates(provider)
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
			window := c.describeWindow(w, known)
			window.Tightest = slices.Contains(tightest, w.Name)
			window.NoStandby = period.WithoutStandby(w, nodes)
			window.Stated = describeStated(c.Closed[wire.LimitStatement(w.Name)], provider, &r, w)
			window.describePacing(c.Document, provider, w, known)
			window.describeEffect(effect, known)
			if a.State == AccountOK && window.Spent {
				a.State = AccountSpent
			}
			a.Windows = append(a.Windows, window)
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
		return Key{State: KeyDisabled, Since: Moment(by.Since), Reason: by.Reason}
	}
	if !unused {
		return Key{State: KeyOK}
	}
	for of, by := range c.Closed {
		if by.Name = of; by.RejectedKey() == name {
			return Key{State: KeyRejected, Since: Moment(by.Since), Reason: by.Reason, Closed: describeClosed(by)}
		}
	}
	return Key{State: KeyMissing}
}

// units are thousandths as people write them.
func units(thousandths int64) float64 { return float64(thousandths) / float64(config.Unit) }

// Moment is a time as the status shows it: in UTC, or nil if it is zero.
func Moment(t time.Time) *time.Time {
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
