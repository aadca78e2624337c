package httpapi

import (
	"context"
	"errors"
	"net/http"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/httpapi/limitlist"
	"apiproxy.internal/shared/config"
)

type planWindowInput struct {
	Provider string `path:"provider" doc:"The name of a provider." example:"zerion"`
	Window   string `path:"window" doc:"A window of its plan. PUT adds a missing second, minute, hour, day, week or month." example:"month"`
	Account  string `query:"account" doc:"The account whose plan changes. Required if the provider's accounts have different plans."`
	All      bool   `query:"all" doc:"Confirms the change for all accounts that have the plan."`
	LimitInput
}

func (s *Server) putWindow(ctx context.Context, in *planWindowInput) (*published, error) {
	text, problem := callOf(ctx).text()
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	var to limitlist.WindowLimit
	err := config.Decode(text, "", &to)
	if problems, ok := errors.AsType[config.Problems](err); ok {
		err = withoutLines(problems)
	}
	if err == nil && to.Limit == 0 {
		err = config.Problem{Path: "limit", Message: "is missing", Remedy: `write an amount, such as {"limit": "1M"}`}
	}
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	return s.changeWindow(ctx, in, &to)
}

func (s *Server) deleteWindow(ctx context.Context, in *planWindowInput) (*published, error) {
	return s.changeWindow(ctx, in, nil)
}

func (s *Server) changeWindow(ctx context.Context, in *planWindowInput, to *limitlist.WindowLimit) (*published, error) {
	change := limitlist.Change{Provider: in.Provider, Account: in.Account, Window: in.Window, To: to, ForAll: in.All, Stated: s.statedLimits(in)}
	return s.publish(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		if _, exists := current.Config.Providers[in.Provider]; !exists {
			return nil, nil, unknownProvider(in.Provider, current.Config)
		}
		doc, warnings, err := change.Apply(current.Config)
		if problems, ok := errors.AsType[config.Problems](err); ok {
			err = withoutLines(problems)
		}
		switch {
		case errors.As(err, &limitlist.UnknownError{}):
			err = refuse(http.StatusNotFound, "Nothing was changed: %v", err) // A full stop would be copied with a command.
		case errors.As(err, &limitlist.SharedError{}):
			err = refuse(http.StatusConflict, "Nothing was changed: %v.", err)
		}
		return doc, withoutLines(warnings), err
	})
}

// statedLimits are the provider's own figures for a window, by account.
func (s *Server) statedLimits(in *planWindowInput) map[string]config.Units {
	stated := map[string]config.Units{}
	for _, a := range s.options.Backend.Status().Providers[in.Provider].Accounts {
		for _, w := range a.Windows {
			if w.Name == in.Window && w.Stated != nil {
				stated[a.Name] = config.Units(w.Stated.Limit * float64(config.Unit))
			}
		}
	}
	return stated
}
