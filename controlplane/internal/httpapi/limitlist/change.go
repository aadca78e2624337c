package limitlist

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// WindowLimit has the only fields of a window that the role operator may set.
type WindowLimit struct {
	Limit config.Units `json:"limit" range:"1..1000G"`
	Burst config.Units `json:"burst,omitempty" range:"1..1000G"`
}

// Change sets, adds or removes a window of the plan of a provider's account.
type Change struct {
	Provider, Window string
	Account          string       // may be empty if all accounts have one plan
	To               *WindowLimit // nil removes the window
	ForAll           bool         // confirms the change for other accounts with the plan

	Stated map[string]config.Units // by account, the limit that the provider states, if it is not the configured one
}

// UnknownError says that an account, a plan or a window does not exist.
type UnknownError struct{ error }

// SharedError says that other accounts have the plan too.
type SharedError struct{ error }

// newWindows are the names that state the length of a new window, with that length.
var newWindows = map[string]string{"second": "1s", "minute": "1m", "hour": "hour", "day": "day", "week": "week", "month": "month"}

// Apply returns the changed document, and warns of tighter limits. The provider must exist.
func (c Change) Apply(current *config.Document) (*config.Document, []config.Problem, error) {
	accounts := current.ProviderAccounts(c.Provider)
	if meant := c.meantSetting(accounts); meant != "" {
		return nil, nil, UnknownError{fmt.Errorf("%s has no limit of this name; did you mean %[1]s/%s?", c.Provider, meant)}
	}
	i, err := c.account(current, accounts)
	if err != nil {
		return nil, nil, UnknownError{err}
	}
	account := &accounts[i]
	plan, err := c.plan(account.Rules)
	if err != nil {
		return nil, nil, err
	}
	if others := sharers(current, account); len(others) > 0 && !c.ForAll {
		return nil, nil, SharedError{fmt.Errorf("the plan %s of %s is also that of %s. To change it for all of them, repeat this with --all (in the API, all=true)",
			account.Plan, account.Name, strings.Join(others, ", "))}
	}
	edited := *current
	edited.Plans = maps.Clone(current.Plans)
	edited.Plans[account.Plan] = plan
	doc, warnings, err := current.ParseRevised(edited.JSON())
	if err != nil {
		return nil, nil, err
	}
	warnings = slices.DeleteFunc(warnings, func(p config.Problem) bool { return !strings.HasPrefix(p.Path, "plans."+account.Plan+".") })
	windows := accountsOf(doc, c.Provider)[i]
	if set := slices.IndexFunc(windows, func(w PlanWindow) bool { return w.Window == c.Window }); set >= 0 {
		warnings = append(warnings, windowWarnings(doc, c.Provider, windows, set)...)
	}
	if _, existed := account.Rules.Windows[c.Window]; !existed && plan.Windows[c.Window].Kind() == config.ShapePeriod {
		warnings = append(warnings, config.Problem{
			Path:    "plans." + account.Plan + ".windows." + c.Window,
			Message: "is new, so its total may lack earlier requests",
			Remedy:  fmt.Sprintf("enter the usage from the provider's dashboard: apiproxy accounts used %s/%s %s UNITS", c.Provider, account.Label, c.Window),
		})
	}
	mayExceedPlan := c.To != nil && c.To.Limit > max(account.Rules.Windows[c.Window].Limit, c.Stated[account.Label])
	if command := account.OverageCommand(c.Provider, c.Window); mayExceedPlan && command != "" {
		warnings = append(warnings, config.Problem{
			Path:    "plans." + account.Plan + ".windows." + c.Window,
			Message: "the usage probe lowers it again if the provider states a lower limit",
			Remedy:  "if you have bought overage, run as admin: " + command,
		})
	}
	return doc, warnings, nil
}

// meantSetting returns the provider's setting that the name of an unknown window resembles, if any.
func (c Change) meantSetting(accounts []config.ResolvedAccount) string {
	hasWindow := func(a config.ResolvedAccount) bool { return slices.Contains(a.Rules.WindowNames(), c.Window) }
	switch {
	case slices.ContainsFunc(accounts, hasWindow):
	case strings.Contains(c.Window, "concurren"):
		return "max_concurrent"
	case strings.Contains(c.Window, "user"):
		return "per_user"
	}
	return ""
}

// account returns the index of the account whose plan changes.
func (c Change) account(doc *config.Document, accounts []config.ResolvedAccount) (int, error) {
	if len(accounts) == 0 {
		plans := slices.DeleteFunc(config.Catalog(), func(name string) bool { return !strings.HasPrefix(name, doc.PresetOf(c.Provider)+"-") })
		if len(plans) == 0 && c.To != nil && newWindows[c.Window] != "" {
			return 0, fmt.Errorf("%s has no plan, and so no windows. Give it a plan with this window, as admin: %s", c.Provider, c.firstPlanCommand(doc))
		}
		return 0, fmt.Errorf("%s has no plan, and so no windows. Give it one first, as admin: apiproxy providers set %[1]s plan=PLAN, where PLAN is %s",
			c.Provider, strings.Join(append(plans, "a plan of your configuration"), " or "))
	}
	var labels []string
	hasOnePlan := true
	for _, a := range accounts {
		labels = append(labels, a.Label)
		hasOnePlan = hasOnePlan && a.Plan == accounts[0].Plan
	}
	if c.Account == "" && hasOnePlan {
		return 0, nil
	}
	if i := slices.Index(labels, c.Account); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("name one of the accounts of %s, as in %[1]s/ACCOUNT/WINDOW (in the API, account=ACCOUNT): %s", c.Provider, strings.Join(labels, ", "))
}

// firstPlanCommand is the command that gives a provider without a plan a new one with the window.
func (c Change) firstPlanCommand(doc *config.Document) string {
	name := c.Provider
	for doc.Plans[name] != nil || slices.Contains(config.Catalog(), name) {
		name += "-own"
	}
	fields := fmt.Sprintf("limit: %v, per: %s", c.To.Limit, newWindows[c.Window])
	return fmt.Sprintf("apiproxy config set 'plans.%s.windows.%s={%s}' providers.%s.plan=%[1]s", name, c.Window, fields, c.Provider)
}

// plan returns a changed copy. Parsing the document removes the references to a removed window.
func (c Change) plan(old *config.Plan) (*config.Plan, error) {
	plan := *old
	plan.Windows = maps.Clone(old.Windows)
	w, exists := plan.Windows[c.Window]
	if !exists && (c.To == nil || newWindows[c.Window] == "") {
		text := "the plan has no such window, only " + strings.Join(old.WindowNames(), ", ")
		if c.To != nil {
			text += ". To add one, set second, minute, hour, day, week or month"
		}
		return nil, UnknownError{errors.New(text)}
	}
	if c.To == nil && len(plan.Windows) == 1 {
		return nil, config.Problems{{Message: c.Window + " is the plan's last window", Remedy: "raise its limit, or add another window first"}}
	}
	if c.To == nil {
		delete(plan.Windows, c.Window)
		return &plan, nil
	}
	// One unit cannot be divided, so such a window is a bucket. It need not stay one when it grows.
	switch {
	case c.To.Limit < 2*config.Unit && w.Shape == config.ShapeRolling:
		w.Shape = ""
	case c.To.Limit >= 2*config.Unit && w.Limit < 2*config.Unit && exists && w.Kind() == config.ShapeBucket:
		w.Shape = config.ShapeRolling
	}
	if !exists || (c.To.Limit > w.Limit && hasMargin(c.Window, w.Limit)) {
		err := config.Decode([]byte("per: "+newWindows[c.Window]), "", &w)
		if err != nil {
			return nil, err
		}
	}
	w.Limit = c.To.Limit
	if c.To.Burst > 0 {
		w.Burst = c.To.Burst
	}
	plan.Windows[c.Window] = w
	if !exists && w.Kind() == config.ShapePeriod {
		plan.Signals = withNamedPeriod(old)
	}
	return &plan, nil
}

// hasMargin reports whether a window is a second for one request, which plans stretch to 1100ms.
// A higher limit is meant for a whole second.
func hasMargin(window string, limit config.Units) bool {
	return window == "second" && limit == config.Unit
}

// withNamedPeriod returns the signals with the name of the plan's only period written out, which a
// second period requires.
func withNamedPeriod(plan *config.Plan) []config.Signal {
	signals := slices.Clone(plan.Signals)
	for name, w := range plan.Windows {
		for i, s := range signals {
			if w.Kind() == config.ShapePeriod && s.Means == config.MeansSpent && s.Window == "" {
				signals[i].Window = name
			}
		}
	}
	return signals
}

// sharers names the other accounts that have the plan of an account.
func sharers(doc *config.Document, account *config.ResolvedAccount) (names []string) {
	for provider := range doc.Providers {
		for _, a := range doc.ProviderAccounts(provider) {
			if a.Plan == account.Plan && a.Name != account.Name {
				names = append(names, a.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
