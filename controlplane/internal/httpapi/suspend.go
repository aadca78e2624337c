package httpapi

import (
	"context"
	"net/http"
	"reflect"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// Holder is what can be taken out of use: an account of a provider, one of its keys, a node,
// a caller, or one of its tokens.
type Holder struct {
	Provider, Account string
	Key               string // empty = the whole account
	Node              string // alone
	Caller, Token     string // alone; an empty Token = the whole caller
}

// Suspension is an operator's order on a Holder.
type Suspension struct {
	Author, Reason string
	Until          time.Time // zero = until an operator ends it
}

// SuspendInput is what an order on an account takes beside its body.
type SuspendInput struct {
	ChangeHeaders
	Provider string `path:"provider" doc:"The name of a provider." example:"alchemy"`
	Account  string `path:"account" doc:"The name of one of its accounts." example:"default"`
	Wait     string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node has applied the change." example:"5s"`
}

type suspendKeyInput struct {
	SuspendInput
	Key string `path:"key" doc:"The name of a key of the account." example:"1"`
}

type drainInput struct {
	ChangeHeaders
	ID   string `path:"id" doc:"The id of a node." example:"node-1"`
	Wait string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node has applied the change." example:"5s"`
}

type suspendOutput struct {
	Body struct {
		State   string     `json:"state" enum:"ok,paused,disabled,draining"`
		Reason  string     `json:"reason"`
		Author  string     `json:"author"`
		Until   *time.Time `json:"until" doc:"When the override expires; null if an operator must end it."`
		Pending []string   `json:"pending" nullable:"false" doc:"Live nodes that have not applied the change yet."`

		Warnings []config.Problem `json:"warnings,omitempty" doc:"Why the change may not have the effect that was meant."`
	} `nameHint:"Suspension"`
}

func (s *Server) pause(ctx context.Context, in *SuspendInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Provider: in.Provider, Account: in.Account}, "paused")
}

func (s *Server) resume(ctx context.Context, in *SuspendInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Provider: in.Provider, Account: in.Account}, "ok")
}

func (s *Server) disable(ctx context.Context, in *suspendKeyInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Provider: in.Provider, Account: in.Account, Key: in.Key}, "disabled")
}

func (s *Server) enable(ctx context.Context, in *suspendKeyInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Provider: in.Provider, Account: in.Account, Key: in.Key}, "ok")
}

func (s *Server) drainNode(ctx context.Context, in *drainInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Node: in.ID}, status.Draining)
}

func (s *Server) resumeNode(ctx context.Context, in *drainInput) (*suspendOutput, error) {
	return s.suspend(ctx, Holder{Node: in.ID}, "ok")
}

// suspend brings h into a state. The answer comes when that is stored.
func (s *Server) suspend(ctx context.Context, h Holder, state string) (*suspendOutput, error) {
	c := callOf(ctx)
	o := order{Reason: c.change.reason}
	if err := s.readOrder(ctx, &o); err != nil {
		return nil, s.fail(ctx, err)
	}
	order := Suspension{Author: c.change.author, Reason: o.Reason}
	if o.TTL > 0 && state != "ok" {
		order.Until = time.Now().Add(time.Duration(o.TTL)).UTC().Round(time.Millisecond)
	}
	acting, cancel := act(ctx)
	defer cancel()
	before, path := s.stateOf(h)
	heard, err := s.options.Backend.Suspend(acting, h, state != "ok", order)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.result = "done"
	c.changed(before, withEnd(state, order.Until), path...)
	waiting, cancel := s.waiting(ctx, c.change.wait)
	defer cancel()
	out := &suspendOutput{}
	b := &out.Body
	b.State, b.Reason, b.Author = state, order.Reason, order.Author
	if !order.Until.IsZero() {
		b.Until = &order.Until
	}
	b.Pending = append([]string{}, heard(waiting)...)
	if state != "ok" && h.Caller != "" && s.servesAnonymous() {
		b.Warnings = []config.Problem{config.ServedAsAnonymous(h.Caller)}
	}
	return out, nil
}

func (s *Server) servesAnonymous() bool {
	doc := s.options.Backend.Cached()
	return doc != nil && doc.ServesAnonymous() && s.callerState(config.Anonymous) == "ok"
}

func (s *Server) registerSuspensions(a *api) {
	codes := []int{http.StatusNotFound, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage}
	body := a.schemaOf(reflect.TypeFor[order]())
	const account, key = "POST /api/v1/accounts/{provider}/{account}/", "POST /api/v1/accounts/{provider}/{account}/keys/{key}/"

	pause := a.operation("pause-account", account+"pause", "accounts", "Pause an account; requests fail over to the next one", codes...)
	handle(a, pause, s.pause)
	a.body(pause, false, body)
	resume := a.operation("resume-account", account+"resume", "accounts", "Resume an account", codes...)
	handle(a, resume, s.resume)
	a.body(resume, false, body)
	disable := a.operation("disable-key", key+"disable", "accounts", "Disable a key; requests in flight still finish", codes...)
	handle(a, disable, s.disable)
	a.body(disable, false, body)
	enable := a.operation("enable-key", key+"enable", "accounts", "Enable a key that an operator has disabled or the provider has refused", codes...)
	handle(a, enable, s.enable)
	a.body(enable, false, body)
	drain := a.operation("drain-node", "POST /api/v1/nodes/{id}/drain", "nodes", "Take a node out of service: its /ready returns 503, but it still serves requests that arrive", codes...)
	handle(a, drain, s.drainNode)
	a.body(drain, false, body)
	undrain := a.operation("resume-node", "POST /api/v1/nodes/{id}/resume", "nodes", "Bring a node back into service", codes...)
	handle(a, undrain, s.resumeNode)
	a.body(undrain, false, body)
}
