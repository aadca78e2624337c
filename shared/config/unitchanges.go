package config

// UnitChanges warns of each budget that a change keeps, but counts in another unit. A budget takes
// its unit from the provider's plan, so another preset can turn 1,000 requests into 1,000 tokens.
// before may be nil.
func UnitChanges(before, after *Document) (warnings []Problem) {
	if before == nil {
		return nil
	}
	type holder struct{ caller, provider string }
	units := map[holder]string{}
	for _, b := range before.Budgets() {
		units[holder{b.Caller, b.Provider}] = b.Rules.Unit
	}
	for _, b := range after.Budgets() {
		unit, existed := units[holder{b.Caller, b.Provider}]
		if !existed || unit == b.Rules.Unit {
			continue
		}
		warnings = append(warnings, Problem{
			Path:    child(child(child("callers", b.Caller), "budgets"), b.Provider),
			Message: "now counts " + b.Rules.Unit + " instead of " + unit + ": neither its limits nor its recorded usage are converted",
			Remedy:  "write its limits in " + b.Rules.Unit + ", and correct the recorded usage",
		})
	}
	return warnings
}
