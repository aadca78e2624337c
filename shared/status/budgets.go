package status

import (
	"slices"

	"apiproxy.internal/shared/quota/period"
)

// Budget is what one caller may use of one provider.
type Budget struct {
	Caller   string         `json:"caller"`
	Provider string         `json:"provider"`
	Unit     string         `json:"unit" doc:"The unit of the provider's plan, or requests if it has no plan."`
	Windows  []BudgetWindow `json:"windows" nullable:"false" doc:"The windows, longest first."`
}

// BudgetWindow is a window of a budget.
type BudgetWindow struct {
	Window
	Enforced bool `json:"enforced" doc:"If false, requests over the limit are counted and logged, but not refused."`
}

func describeBudgets(c Cluster) (all []Budget) {
	for _, b := range c.Document.Budgets() {
		out := Budget{Caller: b.Caller, Provider: b.Provider, Unit: b.Rules.Unit}
		for _, w := range b.Windows {
			var known period.Status
			if c.Window != nil {
				known, _ = c.Window(w)
			}
			out.Windows = append(out.Windows, BudgetWindow{c.describeWindow(w, known), !w.Unenforced})
		}
		all = append(all, out)
	}
	return all
}

// IsSpent reports whether a period of the budget refuses requests until it resets.
func (b Budget) IsSpent() bool {
	return slices.ContainsFunc(b.Windows, func(w BudgetWindow) bool { return w.Enforced && (w.Spent || (w.ResetsAt != nil && w.Used >= w.Limit)) })
}
