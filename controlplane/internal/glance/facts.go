package glance

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/status"
)

const levelOK = "ok"

// Words are the language and the number formats of a display.
type Words struct {
	Say                   func(format string, values ...any) string
	Percent, Amount, Rate func(float64) string
	When                  func(time.Time) string
}

// Fact is one line about a provider.
type Fact struct {
	Level string // ok, warn or bad
	Text  string
	Used  float64 // the fraction of the limit or quota
}

// Facts are the three things that a provider shows first.
type Facts struct {
	Callers Fact // the responses that callers get
	Limit   Fact // the limit that is nearest to refusing
	Quota   Fact // how long the quota lasts
}

// Facts describes a provider of the document.
func (w *Words) Facts(doc *status.Document, provider string) Facts {
	p := new(doc.Providers[provider])
	return Facts{Callers: w.callers(p), Limit: w.nearestLimit(doc, provider), Quota: w.quota(p)}
}

func (w *Words) join(a, b string) string {
	if a == "" {
		return b
	}
	return w.Say("%s, %s", a, b)
}

func (w *Words) callers(p *status.Provider) Fact {
	o, stale := p.Outcomes, p.StalePerSecond
	isIdle := o.Total() == 0
	if hour := p.LastHour; isIdle {
		o = status.Outcomes{Served: float64(hour.Served), Refused: float64(hour.Refused), Rejected: float64(hour.Rejected), Failed: float64(hour.Failed)}
	}
	f := Fact{Level: levelOK}
	add := func(format string, part float64) {
		if part > 0 {
			f.Text = w.join(f.Text, w.Say(format, w.Percent(part/o.Total())))
		}
	}
	add("%s served", o.Served-stale)
	add("%s stale responses", stale)
	add("%s refused", o.Refused)
	add("%s rejected by the provider", o.Rejected)
	add("%s failed", o.Failed)
	switch {
	case f.Text == "":
		f.Text = w.Say("no requests")
	case isIdle:
		f.Text = w.Say("idle; in the last hour %s", f.Text)
	case p.MostlyWaits:
		f.Text = w.join(f.Text, w.Say("most wait in a queue"))
	}
	needsAttention := cmp.Or(p.AttentionCause, p.UnresolvedCause) != "" || p.IsFailing()
	switch {
	case needsAttention && p.Outcomes.MostlyUnserved():
		f.Level = status.LevelBad
	case needsAttention && o.Unserved() > 0, stale > 0:
		f.Level = status.LevelWarn
	}
	return f
}

// StalePerSecond is the rate of stale responses of all providers. Nodes do not count them by caller.
func StalePerSecond(doc *status.Document) (rate float64) {
	for name := range doc.Providers {
		rate += doc.Providers[name].StalePerSecond
	}
	return rate
}

// accountInUse is the first account that serves, or else the first one. It is empty without a plan.
func accountInUse(p *status.Provider) status.Account {
	if len(p.Accounts) == 0 {
		return status.Account{}
	}
	return p.Accounts[max(slices.IndexFunc(p.Accounts, func(a status.Account) bool { return a.Serves() && !a.IsOpen() }), 0)]
}

// isQuota tells a day or a month from a rate.
func isQuota(w status.Window) bool {
	return w.ResetsAt != nil && w.ResetsAt.Sub(w.BeganAt) > time.Minute
}

func fraction(used, limit float64) float64 {
	if limit <= 0 {
		return 0
	}
	return min(max(used/limit, 0), 1)
}

// quota describes the window that runs out first, or else the fullest one.
func (w *Words) quota(p *status.Provider) Fact {
	account := accountInUse(p)
	quotas := slices.DeleteFunc(slices.Clone(account.Windows), func(q status.Window) bool { return !isQuota(q) })
	if len(quotas) == 0 {
		return Fact{Level: levelOK, Text: w.Say("no daily or monthly quota")}
	}
	q := slices.MinFunc(quotas, func(a, b status.Window) int {
		return cmp.Or(runsOutAt(a).Compare(runsOutAt(b)), cmp.Compare(fraction(b.Used, b.Limit), fraction(a.Used, a.Limit)))
	})
	f := Fact{Level: status.LevelWarn, Used: fraction(q.Used, q.Limit)}
	left := w.Amount(max(q.Limit-q.Used-q.Unaccounted, 0))
	var outlook string
	switch reset := w.When(*q.ResetsAt); {
	case q.Spent:
		f.Level, outlook = status.LevelBad, w.Say("spent until %s", reset)
	case q.Forecast != nil:
		outlook = w.Say("runs out early, by %s", w.When(*q.Forecast))
	case q.Low:
		outlook = w.Say("only %s %s left until %s", left, account.Unit, reset)
	default: // A forecast needs evidence, so its absence does not mean that the quota lasts.
		f.Level, outlook = levelOK, w.Say("%s %s left until %s", left, account.Unit, reset)
	}
	f.Text = w.join(w.Say("%s: %s used", w.Say(q.Name), w.Percent(f.Used)), outlook)
	if q.Pacing != nil && q.Pacing.Minutes() > 0 {
		f.Text = w.join(f.Text, w.Say("data up to %s min old", w.Amount(float64(q.Pacing.Minutes()))))
	}
	if len(p.Accounts) > 1 {
		f.Text = w.join(w.Say("Account %s", account.Name), f.Text)
	}
	return f
}

var never = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

func runsOutAt(w status.Window) time.Time {
	if w.Spent {
		return w.BeganAt // Of two spent windows, the longer one decides.
	}
	return *cmp.Or(w.Forecast, &never)
}
