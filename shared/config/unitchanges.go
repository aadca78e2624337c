package config

// UnitChanges warns of each budget that a change keeps, but counts in another unit. A budget takes
// its unit from the provider's plan, so another preset can turn 1,000 requests into 1,000 tokens.
// before may be nil.
func UnitChanges(before, after *Document) (warnings []Problem) {
	if before == nil {
		return nil
	}
	was, is := before.budgetUnits(), after.budgetUnits()
	for _, caller := range sortedKeys(after.Callers) {
		for _, provider := range sortedKeys(after.Callers[caller].Budgets) {
			old := before.Callers[caller]
			if old == nil || old.Budgets[provider] == nil || was[provider] == is[provider] {
				continue
			}
			warnings = append(warnings, Problem{
				Path:    child(child(child("callers", caller), "budgets"), provider),
				Message: "now counts " + is[provider] + " instead of " + was[provider] + ": neither its limits nor its recorded usage are converted",
				Remedy:  "write its limits in " + is[provider] + ", and correct the recorded usage",
			})
		}
	}
	return warnings
}

// budgetUnits returns the unit of budgets, by provider.
func (d *Document) budgetUnits() map[string]string {
	units := map[string]string{}
	for name := range d.Providers {
		units[name] = d.budgetTerms(name).unit
	}
	return units
}
