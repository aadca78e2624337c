package config

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// Bounds of budgets. A new leader hears of all used windows in one report.
const (
	MaxBudgetWindows = 4 // of one caller at one provider
	maxAllBudgets    = 4000
)

const budgetPrefix = "budget/"

// IsBudget reports whether a name on the wire is that of a budget's window.
func IsBudget(name string) bool { return strings.HasPrefix(name, budgetPrefix) }

// Budget is what one caller may use of one provider.
type Budget struct {
	Caller, Provider string
	Rules            *Plan    // its windows, with the unit and prices of the provider's first account
	Windows          []Window // the longest first
}

// Budgets are those of all callers, by caller and provider.
func (d *Document) Budgets() (all []Budget) {
	terms := map[string]budgetTerms{}
	for _, caller := range sortedKeys(d.Callers) {
		budgets := d.Callers[caller].Budgets
		for _, provider := range sortedKeys(budgets) {
			t, known := terms[provider]
			if !known {
				t = d.budgetTerms(provider)
				terms[provider] = t
			}
			all = append(all, t.resolve(caller, provider, budgets[provider]))
		}
	}
	return all
}

// budgetTerms is what budgets take from a provider's first account.
type budgetTerms struct {
	unit      string
	costs     []Cost // in its longest window
	estimated bool   // Some of them are estimates.
	renews    Renews
}

func (d *Document) budgetTerms(provider string) budgetTerms {
	accounts := d.ProviderAccounts(provider)
	if len(accounts) == 0 {
		return budgetTerms{unit: "requests", renews: defaultRenews()}
	}
	first := &accounts[0]
	t := budgetTerms{unit: first.Rules.Unit, renews: first.renews, estimated: first.Windows[0].Estimated}
	t.costs = slices.Grow(t.costs, len(first.Rules.Costs))
	for i := range first.Rules.Costs {
		t.costs = append(t.costs, Cost{Cost: first.Rules.Costs[i].In(first.Windows[0].Of)})
	}
	return t
}

func (t budgetTerms) resolve(caller, provider string, windows map[string]PlanWindow) Budget {
	b := Budget{Caller: caller, Provider: provider, Rules: &Plan{Unit: t.unit, Windows: windows, Costs: t.costs}}
	for _, name := range b.Rules.WindowNames() {
		w := b.Rules.window("", name, t.renews)
		w.Name, w.Caller, w.Provider = budgetPrefix+caller+"/"+provider+"/"+name, caller, provider
		w.Estimated = t.estimated
		w.Unenforced = isOff(windows[name].Enforce)
		b.Windows = append(b.Windows, w)
	}
	planStandby(b.Rules, b.Windows)
	return b
}

func isOff(setting *bool) bool { return setting != nil && !*setting }

// Unenforced reports whether the limit only counts what it would refuse.
func (l *Limit) Unenforced() bool { return isOff(l.Enforce) }

// canonicalBudgets reads the callers' budgets of a document in its canonical form.
func (d *Document) canonicalBudgets(canonical []byte) error {
	var text struct {
		Callers map[string]struct {
			Budgets json.RawMessage `json:"budgets"`
		} `json:"callers"`
	}
	if err := json.Unmarshal(canonical, &text); err != nil {
		return err
	}
	d.Callers = map[string]*Caller{}
	for name, c := range text.Callers {
		if c.Budgets == nil {
			continue
		}
		d.Callers[name] = new(Caller)
		if err := decodeStored(c.Budgets, "callers."+name+".budgets", &d.Callers[name].Budgets); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) budgets(doc *Document) {
	windows := 0
	for _, name := range sortedKeys(doc.Callers) {
		c := doc.Callers[name]
		for _, provider := range sortedKeys(c.Budgets) {
			path := child(child(child("callers", name), "budgets"), provider)
			if _, known := doc.Providers[provider]; !known {
				r.unknown(path, "provider", provider, doc.providerNames)
			}
			r.budget(path, c.Budgets[provider])
			windows += len(c.Budgets[provider])
		}
	}
	if windows > maxAllBudgets {
		r.refuse("callers", "the budgets have more than "+strconv.Itoa(maxAllBudgets)+" windows together", "use fewer")
	}
}

func (r *report) budget(path string, windows map[string]PlanWindow) {
	if len(windows) == 0 || len(windows) > MaxBudgetWindows {
		r.refuse(path, "a budget has 1 to "+strconv.Itoa(MaxBudgetWindows)+" windows", "write `name: {limit: 1000, per: day}` for each")
		return
	}
	for _, name := range sortedKeys(windows) {
		r.planWord(child(path, name), name)
		r.window(child(path, name), windows[name])
		r.windowName(child(path, name), name, windows[name].Per)
	}
}

// uncountedRequests warns if the window that prices a budget leaves out requests that an equally long one charges.
func (r *report) uncountedRequests(path string, accounts []ResolvedAccount) {
	for _, a := range accounts {
		first := a.Windows[0].Of
		for _, w := range a.Windows[1:] {
			if a.Rules.Windows[w.Of].Per.Length() == a.Rules.Windows[first].Per.Length() && a.Rules.leavesOut(first, w.Of) {
				r.warn(path, "counts the prices of the window "+first+", in which some requests that "+w.Of+" charges are free",
					"if it should count those of "+w.Of+", give that window the name that sorts first")
				return
			}
		}
	}
}

// budgetEffects warns of budgets that do not do what they seem to. The document has no problems.
func (r *report) budgetEffects(doc *Document) {
	bypassed, accounts := map[string]bool{}, map[string][]ResolvedAccount{}
	for name := range doc.Providers {
		accounts[name] = doc.ProviderAccounts(name)
	}
	for _, b := range doc.Budgets() {
		path := child(child(child("callers", b.Caller), "budgets"), b.Provider)
		if c := doc.Callers[b.Caller]; !c.MayUse(b.Provider) {
			r.warn(path, "has no effect: the caller may not use this provider", "add it to the caller's providers, or remove the budget")
			continue
		}
		for _, w := range b.Windows {
			if _, highest := b.Rules.usual(w.Of, maxBucket); highest > w.Most {
				r.warn(child(path, w.Of), "allows at most "+w.Most.String()+" at once, and some requests cost "+highest.String()+": those are always refused", "raise its limit or burst")
			}
		}
		r.uncountedRequests(path, accounts[b.Provider])
		if a := doc.Callers[Anonymous]; doc.Proxy.UnknownCallers != UnknownRefuse && (a == nil || (a.MayUse(b.Provider) && a.Budgets[b.Provider] == nil)) {
			bypassed[b.Provider] = true
		}
	}
	r.uncoveredProviders(doc)
	if names := sortedKeys(bypassed); len(names) > 0 {
		r.warn("callers."+Anonymous, "is unrestricted at "+strings.Join(names, ", ")+": a caller that omits its token bypasses its budget",
			"set proxy.unknown_callers: refuse, or give anonymous a budget or fewer providers")
	}
}

// uncoveredProviders warns of each caller that can spend the account behind a budget at another
// provider, such as a second network, where it has no budget.
func (r *report) uncoveredProviders(doc *Document) {
	firstAccount, providersOf := map[string]string{}, map[string][]string{}
	for _, provider := range sortedKeys(doc.Providers) {
		for _, a := range doc.ProviderAccounts(provider) {
			firstAccount[provider] = cmp.Or(firstAccount[provider], a.Name)
			providersOf[a.Name] = append(providersOf[a.Name], provider)
		}
	}
	for _, name := range sortedKeys(doc.Callers) {
		c, uncovered := doc.Callers[name], map[string]bool{}
		for provider := range c.Budgets {
			for _, other := range providersOf[firstAccount[provider]] {
				if c.MayUse(provider) && c.MayUse(other) && c.Budgets[other] == nil {
					uncovered[other] = true
				}
			}
		}
		if others := sortedKeys(uncovered); len(others) > 0 {
			r.warn(child(child("callers", name), "budgets"), "does not cover "+strings.Join(others, ", ")+", where the caller can spend the same account without bound",
				"add a budget with apiproxy budgets set "+name+"/"+others[0]+" WINDOW UNITS, or list the caller's providers")
		}
	}
}
