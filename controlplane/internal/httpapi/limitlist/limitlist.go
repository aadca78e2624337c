// Package limitlist treats a provider's rate limit and the windows of its plans as one list. It finds
// the limit that binds, and changes a window. It is pure.
package limitlist

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"apiproxy.internal/shared/config"
)

// List has the windows of all providers. It is part of the API's list of limits.
type List struct {
	Windows  []PlanWindow `json:"windows,omitempty" doc:"The windows of the providers' plans, shortest first for each account."`
	Tightest []string     `json:"tightest,omitempty" doc:"The tightest rates of the providers that have a plan: the name of the provider for its rate limit, or of a window for each account."`
}

// PlanWindow is a window of the plan of one account.
type PlanWindow struct {
	Name     string       `json:"name" doc:"PROVIDER/WINDOW, or PROVIDER/ACCOUNT/WINDOW if the provider has several accounts."`
	Provider string       `json:"provider"`
	Account  string       `json:"account"`
	Window   string       `json:"window"`
	Plan     string       `json:"plan"`
	Limit    config.Units `json:"limit"`
	Burst    config.Units `json:"burst,omitempty"`
	Unit     string       `json:"unit"`
	Per      string       `json:"per"`

	id      string  // config.Window.Name
	rate    float64 // config.ResolvedAccount.RequestRate
	isShort bool
}

// Of lists the windows of a document.
func Of(doc *config.Document) (list List) {
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		tightest := doc.TightestRates(provider)
		if slices.Contains(tightest, config.ProviderLimit(provider)) {
			list.Tightest = append(list.Tightest, provider)
		}
		for _, w := range slices.Concat(accountsOf(doc, provider)...) {
			list.Windows = append(list.Windows, w)
			if slices.Contains(tightest, w.id) {
				list.Tightest = append(list.Tightest, w.Name)
			}
		}
	}
	return list
}

// accountsOf returns the windows of each account of a provider.
func accountsOf(doc *config.Document, provider string) (all [][]PlanWindow) {
	accounts := doc.ProviderAccounts(provider)
	for _, a := range accounts {
		prefix := provider + "/"
		if len(accounts) > 1 {
			prefix += a.Label + "/"
		}
		var windows []PlanWindow
		for _, w := range slices.Backward(a.Windows) {
			written := a.Rules.Windows[w.Of]
			windows = append(windows, PlanWindow{
				Name: prefix + w.Of, Provider: provider, Account: a.Label, Window: w.Of, Plan: a.Plan,
				Limit: written.Limit, Burst: written.Burst, Unit: a.Rules.Unit, Per: written.Per.String(),
				id: w.Name, rate: a.RequestRate(w), isShort: w.IsShort(),
			})
		}
		all = append(all, windows)
	}
	return all
}

// isBelow ignores the rounding errors of equal rates.
func isBelow(a, b float64) bool { return a < b*(1-1e-9) }

// ownRate is a provider's rate limit; infinite if none is enforced.
func ownRate(doc *config.Document, provider string) float64 {
	l := doc.RateLimit.PerProvider[provider]
	if l == nil || l.Unenforced() {
		return math.Inf(1)
	}
	return l.Rate.Float()
}

// RateWarnings name the windows that keep a provider below its rate limit.
func RateWarnings(doc *config.Document, provider string) (warnings []config.Problem) {
	own := ownRate(doc, provider)
	if math.IsInf(own, 1) || slices.Contains(doc.TightestRates(provider), config.ProviderLimit(provider)) {
		return nil
	}
	for _, w := range slices.Concat(accountsOf(doc, provider)...) {
		if w.isShort && isBelow(w.rate, own) {
			warnings = append(warnings, w.warning(own))
		}
	}
	return warnings
}

// windowWarnings name the limits that keep an account below one of its windows: other rates for a
// rate, and shorter totals for a total.
func windowWarnings(doc *config.Document, provider string, windows []PlanWindow, set int) (warnings []config.Problem) {
	wanted := windows[set]
	if math.IsInf(wanted.rate, 1) {
		return nil
	}
	for i, w := range windows {
		competes := w.isShort == wanted.isShort && (w.isShort || i < set || w.Per == wanted.Per)
		if competes && isBelow(w.rate, wanted.rate) {
			warnings = append(warnings, w.warning(wanted.rate))
		}
	}
	if own := ownRate(doc, provider); wanted.isShort && isBelow(own, wanted.rate) {
		command := fmt.Sprintf("apiproxy limits set %s %.0f", provider, math.Ceil(wanted.rate))
		// Without the flag, the command would cut a larger burst to one second's worth.
		if burst := doc.RateLimit.PerProvider[provider].Burst; float64(burst) > math.Ceil(wanted.rate) {
			command += fmt.Sprint(" --burst ", burst)
		}
		warnings = append(warnings, config.Problem{
			Path:    "rate_limit.per_provider." + provider,
			Message: fmt.Sprintf("still allows only %.6g requests a second", own),
			Remedy:  "to raise it, run: " + command,
		})
	}
	return warnings
}

var spanWords = map[string]string{"1s": "second", "1m": "minute"}

// warning has the command that lets the window allow a rate. It rounds down, to stay within a contract.
func (w *PlanWindow) warning(rate float64) config.Problem {
	needed := float64(w.Limit) / float64(config.Unit) * rate / w.rate
	if hasMargin(w.Window, w.Limit) {
		needed = rate
	}
	command := fmt.Sprintf("apiproxy limits set %s %.0f", w.Name, max(math.Floor(needed+1e-6), 1))
	remedy := "if your contract allows more, run: " + command
	if !w.isShort {
		remedy = "enter your contract's figure with apiproxy limits set " + w.Name + " AMOUNT; if it has no such limit, run: apiproxy limits delete " + w.Name
	}
	return config.Problem{
		Path:    "plans." + w.Plan + ".windows." + w.Window,
		Message: fmt.Sprintf("the plan still allows only %s %s per %s", w.Limit, w.Unit, cmp.Or(spanWords[w.Per], w.Per)),
		Remedy:  remedy,
	}
}
