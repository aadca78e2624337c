package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
)

const (
	// notableUnaccounted is the part of a window above which unaccounted units need attention.
	notableUnaccounted = 0.01
	// resetsSoon is the time within which a reset clears unaccounted units before an operator would.
	resetsSoon = 15 * time.Minute
)

// isSpentForLong ignores a window of up to a minute, which is used up all the time.
func (a *Account) isSpentForLong() bool {
	isSpentShort := func(w Window) bool { return w.Spent && !w.isLong() }
	isSpentLong := func(w Window) bool { return w.Spent && w.isLong() }
	return a.State == AccountSpent && !a.hasUnknownTotal() && (slices.ContainsFunc(a.Windows, isSpentLong) || !slices.ContainsFunc(a.Windows, isSpentShort))
}

// isUnknown reports whether a standalone node refuses a period because it has lost the total. The
// period then counts as spent, but more quota would not help.
func (w Window) isUnknown() bool { return w.Closed != nil && w.Closed.Reason == "total_unknown" }

func (a *Account) hasUnknownTotal() bool { return slices.ContainsFunc(a.Windows, Window.isUnknown) }

func (b Budget) hasUnknownTotal() bool { return slices.ContainsFunc(b.Windows, BudgetWindow.isUnknown) }

func (f *finder) findUnknownTotals() {
	var subjects []string
	for _, name := range f.names {
		for _, a := range f.doc.Providers[name].Accounts {
			if a.hasUnknownTotal() {
				subjects = append(subjects, name+"/"+a.Name)
			}
		}
	}
	for _, b := range f.doc.Budgets {
		if b.IsSpent() && b.hasUnknownTotal() {
			subjects = append(subjects, b.Caller+"/"+b.Provider)
		}
	}
	f.add("total_unknown", subjects)
}

// findSpentQuotas names the command that lets the first account serve again with a new key.
func (f *finder) findSpentQuotas() {
	var spent []Window
	f.accounts("quota_spent", func(a *Account) bool {
		if spent == nil && a.isSpentForLong() {
			spent = slices.DeleteFunc(slices.Clone(a.Windows), func(w Window) bool { return !w.Spent || !w.isLong() })
		}
		return a.isSpentForLong()
	})
	if len(spent) == 0 {
		return
	}
	p, w := &f.found[len(f.found)-1], spent[0]
	p.Command = "apiproxy accounts used " + p.Subjects[0] + " " + w.Name + " UNITS"
	if w.Closed != nil && w.Closed.Reason == config.MeansSpent && w.Used < w.Limit {
		p.Command = "apiproxy accounts resume " + p.Subjects[0]
	}
}

// IsLow reports whether an account that serves has a window beyond its warn, and ahead of its period.
func (a *Account) IsLow() bool {
	return a.Serves() && slices.ContainsFunc(a.Windows, func(w Window) bool { return w.Low })
}

// findLowWindows leaves out the accounts that have a forecast, which says more.
func (f *finder) findLowWindows() {
	var figures []string
	f.accounts("quota_low", func(a *Account) bool {
		if !a.IsLow() || runsOut(f.doc.GeneratedAt, a) {
			return false
		}
		w := a.Windows[slices.IndexFunc(a.Windows, func(w Window) bool { return w.Low })]
		figures = append(figures, fmt.Sprintf("%s %d %%", w.Name, int(100*w.Used/w.Limit)))
		return true
	})
	if figures != nil {
		f.found[len(f.found)-1].Detail = "(" + strings.Join(figures[:min(len(figures), maxOfKind)], ", ") + ")"
	}
	var low []string
	for _, b := range f.doc.Budgets {
		if !b.IsSpent() && slices.ContainsFunc(b.Windows, func(w BudgetWindow) bool { return w.Low }) {
			low = append(low, b.Caller+"/"+b.Provider)
		}
	}
	f.add("budget_low", low)
}

// findRestoredTotals finds the periods that began before a restore, and were not corrected since.
func (f *finder) findRestoredTotals() {
	f.findRestoredBudgets()
	window := ""
	f.accounts("totals_restored", func(a *Account) bool {
		i := slices.IndexFunc(a.Windows, f.mayBeOff)
		if i >= 0 {
			window = cmp.Or(window, a.Windows[i].Name)
		}
		return i >= 0
	})
	if window != "" {
		p := &f.found[len(f.found)-1]
		p.Command = "apiproxy accounts used " + p.Subjects[0] + " " + window + " UNITS"
	}
}

func (f *finder) mayBeOff(w Window) bool {
	return w.isLong() && w.BeganAt.Before(f.doc.RestoredAt) && w.CorrectedAt.Before(f.doc.RestoredAt)
}

// findRestoredBudgets lists the budgets that are charged an estimate, and those at providers without a period. For
// the others, the remedy of the account's problem names the budgets.
func (f *finder) findRestoredBudgets() {
	hasPeriod := func(a Account) bool { return slices.ContainsFunc(a.Windows, func(w Window) bool { return w.isLong() }) }
	var subjects []string
	command := ""
	for _, b := range f.doc.Budgets {
		isAlone := !slices.ContainsFunc(f.doc.Providers[b.Provider].Accounts, hasPeriod)
		i := slices.IndexFunc(b.Windows, func(w BudgetWindow) bool { return f.mayBeOff(w.Window) && (isAlone || w.Unaccounted > 0) })
		if i >= 0 {
			subjects = append(subjects, b.Caller+"/"+b.Provider)
			command = cmp.Or(command, "apiproxy budgets used "+subjects[0]+" "+b.Windows[i].Name+" UNITS")
		}
	}
	f.add("totals_restored", subjects)
	if command != "" {
		f.found[len(f.found)-1].Command = command
	}
}

// NeedsCorrection reports whether unaccounted units are worth an operator's time, since each crash
// leaves a few. The alert QuotaUnaccounted has the same rule.
func (a *Account) NeedsCorrection(now time.Time) bool {
	return (a.State == AccountUnaccounted || a.State == AccountSpent) && slices.ContainsFunc(a.Windows, func(w Window) bool {
		return w.Unaccounted > notableUnaccounted*w.Limit && (w.ResetsAt == nil || w.ResetsAt.Sub(now) > resetsSoon)
	})
}

// findForecasts finds the quotas that run out early, with the first command that turns pacing on.
func (f *finder) findForecasts() {
	command := ""
	f.accounts("quota_runs_out", func(a *Account) bool {
		if !runsOut(f.doc.GeneratedAt, a) {
			return false
		}
		for _, w := range a.Windows {
			command = cmp.Or(command, w.PacingCommand)
		}
		return true
	})
	if command != "" {
		f.found[len(f.found)-1].Command = command
	}
}

// runsOut reports whether a day or month will be spent within a week, and before it resets.
func runsOut(now time.Time, a *Account) bool {
	return a.Serves() && slices.ContainsFunc(a.Windows, func(w Window) bool {
		return w.Forecast != nil && w.Forecast.Sub(now) < 7*24*time.Hour && w.ResetsAt != nil && w.ResetsAt.Sub(now) > time.Minute
	})
}

const overageRemedy = "The lower limit is in force. Choose the plan that matches your contract. Run this command only if you have bought overage."

// findStatedLimits finds the accounts that the provider holds to less than is configured, and the
// commands that adopt higher limits.
func (f *finder) findStatedLimits() {
	var commands []string
	var overage string
	f.accounts("lower_limit_stated", func(a *Account) (lower bool) {
		for _, w := range a.Windows {
			if w.Stated.IsHigher() && !slices.Contains(commands, w.Stated.Adopt) {
				commands = append(commands, w.Stated.Adopt)
			}
			if w.Stated != nil && !w.Stated.IsHigher() {
				lower, overage = true, cmp.Or(overage, w.Stated.Overage)
			}
		}
		return lower
	})
	if overage != "" {
		p := &f.found[len(f.found)-1]
		p.Remedy, p.Command = overageRemedy, overage
	}
	f.add("higher_limit_stated", commands)
}
