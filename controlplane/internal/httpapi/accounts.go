package httpapi

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// account is an account of a provider. One that several providers share is listed with
// each of them.
type account struct {
	Provider string `json:"provider"`
	status.Account
}

type accountsOutput struct {
	Body struct {
		Accounts []account `json:"accounts" nullable:"false"`
	} `nameHint:"Accounts"`
}

func (s *Server) getAccounts(context.Context, *struct{}) (*accountsOutput, error) {
	providers := s.options.Backend.Status().Providers
	out := &accountsOutput{}
	out.Body.Accounts = []account{}
	for _, name := range slices.Sorted(maps.Keys(providers)) {
		for _, a := range providers[name].Accounts {
			out.Body.Accounts = append(out.Body.Accounts, account{name, a})
		}
	}
	return out, nil
}

// use is the body of a correction.
type use struct {
	Used config.Units `json:"used" range:"0..1000G" doc:"Quota units used since the start of the window, as counted by the provider."`
}

type usedInput struct {
	ChangeHeaders
	Provider string `path:"provider" doc:"The name of a provider." example:"alchemy"`
	Account  string `path:"account" doc:"The name of one of its accounts." example:"default"`
	Window   string `path:"window" doc:"The name of a window of the account's plan." example:"month"`
	Wait     string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node has the new total and has returned its excess units." example:"5s"`
}

// WindowName says which window is meant: of an account, or of a caller's budget.
type WindowName struct {
	Provider, Account, Window, Caller string
}

type usedOutput struct {
	Body struct {
		status.Window
		Pending []string `json:"pending" nullable:"false" doc:"Live nodes that have not applied the change yet."`
	} `nameHint:"Used"`
}

// correct sets what is used of a window, and returns when that is stored.
func (s *Server) correct(ctx context.Context, name WindowName) (*usedOutput, error) {
	c := callOf(ctx)
	text, problem := c.text()
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	u := use{Used: -1}
	if err := config.Decode(text, "", &u); err != nil {
		return nil, s.fail(ctx, err)
	}
	if u.Used < 0 {
		return nil, s.fail(ctx, invalid(config.Problem{Path: "used", Message: "is missing", Remedy: "say how many units the provider has counted since the window began"}))
	}
	acting, cancel := act(ctx)
	defer cancel()
	before := s.findWindow(name).Used
	heard, err := s.options.Backend.SetUsed(acting, name, u.Used, c.change.author, c.change.reason)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.result = "done"
	c.changed(before, float64(u.Used)/float64(config.Unit), name.auditPath()...)
	waiting, cancel := s.waiting(ctx, c.change.wait)
	defer cancel()
	out := &usedOutput{}
	out.Body.Pending = append([]string{}, heard(waiting)...)
	out.Body.Window = s.findWindow(name)
	return out, nil
}

func (s *Server) putUsed(ctx context.Context, in *usedInput) (*usedOutput, error) {
	return s.correct(ctx, WindowName{Provider: in.Provider, Account: in.Account, Window: in.Window})
}

func (s *Server) registerAccounts(a *api) {
	handle(a, a.operation("list-accounts", "GET /api/v1/accounts", "accounts", "List the accounts of providers with a plan, with quota usage and key names"), s.getAccounts)
	put := a.operation("put-used", "PUT /api/v1/accounts/{provider}/{account}/windows/{window}/used", "accounts", "Set a quota window's usage to the value reported by the provider",
		http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable, http.StatusGatewayTimeout)
	handle(a, put, s.putUsed)
	a.body(put, true, a.schemaOf(reflect.TypeFor[use]()))
}
