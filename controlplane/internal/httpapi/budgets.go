package httpapi

import (
	"context"
	"net/http"
	"reflect"

	"apiproxy.internal/shared/status"
)

type budgetsOutput struct {
	Body struct {
		Budgets []status.Budget `json:"budgets" nullable:"false"`
	} `nameHint:"Budgets"`
}

func (s *Server) getBudgets(context.Context, *struct{}) (*budgetsOutput, error) {
	out := &budgetsOutput{}
	out.Body.Budgets = append([]status.Budget{}, s.options.Backend.Status().Budgets...)
	return out, nil
}

type budgetUsedInput struct {
	ChangeHeaders
	Caller   string `path:"caller" doc:"The name of a caller." example:"backfill"`
	Provider string `path:"provider" doc:"The name of a provider." example:"alchemy"`
	Window   string `path:"window" doc:"The name of a window of the budget." example:"month"`
	Wait     string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node that uses the budget has applied the change." example:"5s"`
}

func (s *Server) putBudgetUsed(ctx context.Context, in *budgetUsedInput) (*usedOutput, error) {
	return s.correct(ctx, WindowName{Provider: in.Provider, Window: in.Window, Caller: in.Caller})
}

func (s *Server) registerBudgets(a *api) {
	handle(a, a.operation("list-budgets", "GET /api/v1/budgets", "accounts", "List caller budgets and their usage"), s.getBudgets)
	put := a.operation("put-budget-used", "PUT /api/v1/budgets/{caller}/{provider}/windows/{window}/used", "accounts", "Set a budget window's usage",
		http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable, http.StatusGatewayTimeout)
	handle(a, put, s.putBudgetUsed)
	a.body(put, true, a.schemaOf(reflect.TypeFor[use]()))
}
