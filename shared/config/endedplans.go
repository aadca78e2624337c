package config

import (
	"reflect"
	"slices"
)

// endedPlans has the warning for each built-in plan that its vendor no longer offers.
var endedPlans = map[string]Problem{
	"anthropic-tier-1": {
		Message: "the plan anthropic-tier-1 has ended, and its 50 requests a minute may be far below your limit",
		Remedy:  "use the preset anthropic",
	},
	"moralis-free": {
		Message: "the plan moralis-free has ended, and Moralis refuses free keys",
		Remedy:  "write the limits of your paid plan into a plan with `extends: moralis-free`",
	},
}

// endedPlans warns of the providers that have such a plan, unless the operator has changed its limits.
func (r *report) endedPlans(doc *Document) {
	if r.stored || r.revised {
		return
	}
	for _, name := range sortedKeys(endedPlans) {
		plan := doc.Plans[name]
		if plan == nil || !reflect.DeepEqual(plan.Windows, builtInPlan(name).Windows) {
			continue
		}
		hasPlan := func(a ResolvedAccount) bool { return a.Plan == name }
		for _, provider := range doc.providerNames() {
			if slices.ContainsFunc(doc.ProviderAccounts(provider), hasPlan) {
				r.warn(child(child("providers", provider), "plan"), endedPlans[name].Message, endedPlans[name].Remedy)
			}
		}
	}
}
