package status

import (
	"slices"
	"testing"
)

func TestPlanWithoutPricesIsAProblem(t *testing.T) {
	doc := Document{PlansWithoutPrices: []string{"alchemy-payg"}}
	isListed := func(p Problem) bool {
		return p.Kind == "plan_without_prices" && slices.Contains(p.Subjects, "alchemy-payg")
	}
	if problems := doc.FindProblems(); !slices.ContainsFunc(problems, isListed) {
		t.Errorf("problems: %v", problems)
	}
}
