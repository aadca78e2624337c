package statusview

import (
	"cmp"
	"slices"
	"strconv"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

const (
	// maxCallers is how many callers a page shows.
	maxCallers = 24
	// callerColours is how many colours the style sheet has for callers.
	callerColours = 10
)

type callerView struct {
	Name, Colour string
	Disabled     bool
	Level, State string
	Requests     string
	Served       string
	Causes       []string
	Budgets      []budgetView
}

// budgetView is one window of a budget.
type budgetView struct {
	Provider, Window string
	Limit            string // for the form
	Windows          []windowView
}

// callerColour is the value of data-colour, which is the same wherever the page names the caller.
// It is empty for what is no caller of the configuration.
func callerColour(doc *status.Document, name string) string {
	i, found := slices.BinarySearchFunc(doc.Callers, name, func(c status.Caller, name string) int { return cmp.Compare(c.Name, name) })
	if !found {
		return ""
	}
	return strconv.Itoa(i % callerColours)
}

// newCallerViews are by name. Where there is no room for all, those in trouble stay, then the busiest.
func (lang *language) newCallerViews(p *Page) (views []callerView, count string) {
	doc := &p.Status
	budgets := map[string][]status.Budget{}
	for _, b := range doc.Budgets {
		budgets[b.Caller] = append(budgets[b.Caller], b)
	}
	shown := slices.DeleteFunc(slices.Clone(doc.Callers), func(c status.Caller) bool {
		return !p.matches(c.Name) && !slices.ContainsFunc(budgets[c.Name], func(b status.Budget) bool { return p.matches(b.Provider) })
	})
	if len(shown) > maxCallers {
		urgency := make(map[string]float64, len(shown))
		for _, c := range shown {
			switch {
			case c.Outcomes.MostlyUnserved():
				urgency[c.Name] = 2
			case c.Disabled || c.AttentionCause != "" || c.UnresolvedCause != "" || slices.ContainsFunc(budgets[c.Name], status.Budget.IsSpent):
				urgency[c.Name] = 1
			}
		}
		slices.SortStableFunc(shown, func(a, b status.Caller) int {
			return cmp.Or(cmp.Compare(urgency[b.Name], urgency[a.Name]), cmp.Compare(b.Outcomes.Total(), a.Outcomes.Total()))
		})
		shown = shown[:maxCallers]
		slices.SortFunc(shown, func(a, b status.Caller) int { return cmp.Compare(a.Name, b.Name) })
	}
	for i := range shown {
		views = append(views, lang.newCallerView(doc, &shown[i], budgets[shown[i].Name]))
	}
	if len(shown) < len(doc.Callers) {
		count = lang.say("%s of %s", lang.count(int64(len(shown))), lang.count(int64(len(doc.Callers))))
	}
	if doc.CallersPartial {
		count = lang.join(count, lang.say("rates may be too low, because not every node reports every caller"))
	}
	return views, count
}

func (lang *language) newCallerView(doc *status.Document, c *status.Caller, budgets []status.Budget) callerView {
	outcomes := lang.newOutcomesView(&c.Outcomes, 0)
	v := callerView{
		Name: c.Name, Colour: callerColour(doc, c.Name), Disabled: c.Disabled, Level: ok, State: lang.say("ok"),
		Requests: lang.perSecond(c.Outcomes.Total()), Served: outcomes.Classes[0].Percent, Causes: outcomes.Causes,
	}
	if c.Outcomes.Served > 0 && glance.StalePerSecond(doc) > 0 {
		v.Served = lang.say("%s fresh or stale", v.Served)
	}
	switch {
	case c.Disabled:
		v.Level, v.State = warn, lang.say("disabled")
	case c.Outcomes.MostlyUnserved() && cmp.Or(c.AttentionCause, c.UnresolvedCause) != "":
		v.Level, v.State = bad, lang.say("mostly not served")
	case c.UnresolvedCause != "":
		v.Level, v.State = bad, lang.say("last requests not served")
	case slices.ContainsFunc(budgets, status.Budget.IsSpent):
		v.Level, v.State = warn, lang.say("budget spent")
	case c.AttentionCause != "":
		v.Level, v.State = warn, lang.say("partly not served")
	}
	for _, b := range budgets {
		for _, w := range b.Windows {
			window := lang.newWindowView(doc.GeneratedAt, b.Unit, w.Window)
			window.Text = b.Provider + " · " + window.Text
			window.Amount = lang.say("%s of %s", lang.amount(w.Used), lang.amount(w.Limit)+" "+b.Unit)
			if w.Unaccounted > 0 {
				window.Amount = lang.join(window.Amount, lang.say("%s unaccounted", lang.amount(w.Unaccounted)))
			}
			if !w.Enforced {
				window.Text = lang.join(window.Text, lang.say("not enforced"))
			}
			v.Budgets = append(v.Budgets, budgetView{b.Provider, w.Name, strconv.FormatFloat(w.Limit, 'f', -1, 64), []windowView{window}})
		}
	}
	return v
}
