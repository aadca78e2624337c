package httpapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// CallerState says whether an operator has disabled a caller or a token.
type CallerState struct {
	Name   string     `json:"name"`
	State  string     `json:"state" enum:"ok,disabled"`
	Author string     `json:"author,omitempty"`
	Reason string     `json:"reason,omitempty"`
	Until  *time.Time `json:"until,omitempty" doc:"When it is enabled again; absent if an operator must enable it."`
}

type listedCaller struct {
	CallerState
	Priority  string          `json:"priority" enum:"high,normal,low"`
	Providers []string        `json:"providers" nullable:"true" doc:"The providers that the caller may use; null for all."`
	Addresses []string        `json:"addresses" nullable:"false"`
	Tokens    []CallerState   `json:"tokens" nullable:"false"`
	Budgets   []status.Budget `json:"budgets" nullable:"false"`
}

type callersOutput struct {
	Degraded
	Body struct {
		Callers []listedCaller `json:"callers" nullable:"false" doc:"The callers, sorted by name. Includes anonymous, unless unknown callers are refused."`
	} `nameHint:"Callers"`
}

func (s *Server) getCallers(ctx context.Context, _ *struct{}) (*callersOutput, error) {
	current, err := s.options.Backend.Current(ctx)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	doc, disabled := current.Config, s.options.Backend.DisabledCallers()
	names := slices.Collect(maps.Keys(doc.Callers))
	if doc.HasCallers() && doc.Callers[config.Anonymous] == nil && doc.Proxy.UnknownCallers != config.UnknownRefuse {
		names = append(names, config.Anonymous)
	}
	slices.Sort(names)
	budgets := map[string][]status.Budget{}
	for _, b := range s.options.Backend.Status().Budgets {
		budgets[b.Caller] = append(budgets[b.Caller], b)
	}
	out := &callersOutput{Degraded: degraded(current)}
	out.Body.Callers = []listedCaller{}
	for _, name := range names {
		c := listCaller(name, doc.Caller(name), disabled)
		c.Budgets = append([]status.Budget{}, budgets[name]...)
		out.Body.Callers = append(out.Body.Callers, c)
	}
	return out, nil
}

func listCaller(name string, c *config.Caller, disabled map[string]Suspension) listedCaller {
	out := listedCaller{
		CallerState: callerState(name, disabled[name]), Priority: cmp.Or(c.Priority, config.PriorityNormal),
		Addresses: []string{}, Tokens: []CallerState{},
	}
	if c.Providers != nil {
		out.Providers = append([]string{}, *c.Providers...)
	}
	for _, prefix := range c.Addresses {
		out.Addresses = append(out.Addresses, prefix.String())
	}
	for i := range c.Tokens {
		out.Tokens = append(out.Tokens, callerState(c.TokenName(i), disabled[name+"/"+c.TokenName(i)]))
	}
	return out
}

func callerState(name string, c Suspension) CallerState {
	if c.Author == "" {
		return CallerState{Name: name, State: "ok"}
	}
	state := CallerState{Name: name, State: "disabled", Author: c.Author, Reason: c.Reason}
	if !c.Until.IsZero() {
		state.Until = &c.Until
	}
	return state
}
