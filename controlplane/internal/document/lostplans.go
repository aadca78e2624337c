package document

import (
	"maps"
	"slices"

	"apiproxy.internal/shared/config"
)

// lostPlans warns of each provider that stays, but loses a plan. A misspelt variable such as
// ALCHEMY_PLAN does that, and leaves a valid configuration. current may be nil.
func lostPlans(current, next *config.Document) (warnings []config.Problem) {
	if current == nil {
		return nil
	}
	for _, provider := range slices.Sorted(maps.Keys(next.Providers)) {
		accounts := current.ProviderAccounts(provider) // Every account has a plan.
		if len(accounts) > 0 && len(next.ProviderAccounts(provider)) == 0 {
			warnings = append(warnings, config.Problem{
				Path:    "providers." + provider,
				Message: "loses the plan " + accounts[0].Plan + ", so its quota is no longer enforced",
				Remedy:  "if that is a mistake, set the plan again, or check the variable that names its preset",
			})
		}
	}
	return warnings
}
