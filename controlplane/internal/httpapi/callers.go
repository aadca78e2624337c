package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

const callersPath = "/api/v1/callers"

// CallerInput is what a change of a caller takes beside its body.
type CallerInput struct {
	Caller string `path:"caller" doc:"The name of a caller." example:"checkout"`
	LimitInput
}

type callerTokenInput struct {
	CallerInput
	Token string `path:"token" doc:"The name of one of its tokens, never the token itself." example:"1"`
}

// SuspendCallerInput is what a command on a caller takes beside its body.
type SuspendCallerInput struct {
	ChangeHeaders
	Caller string `path:"caller" doc:"The name of a caller." example:"checkout"`
	Wait   string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node has applied the change." example:"5s"`
}

type suspendTokenInput struct {
	SuspendCallerInput
	Token string `path:"token" doc:"The name of one of its tokens, never the token itself." example:"1"`
}

// issuedToken is a new token. Only its hash is kept, so this is the one time that it is shown.
type issuedToken struct {
	Name   string `json:"name"`
	Secret string `json:"secret"`
}

func (s *Server) addCaller(ctx context.Context, in *CallerInput) (*published, error) {
	settings, err := callOf(ctx).object()
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	var token *issuedToken
	if _, own := settings["tokens"]; !own && in.Caller != config.Anonymous {
		token = &issuedToken{"1", config.GenerateToken()}
		settings["tokens"] = []config.Token{config.HashedToken(token.Name, token.Secret)}
	}
	return s.patchCaller(ctx, in.Caller, token, func(doc *config.Document) (any, error) {
		if doc.Callers[in.Caller] != nil {
			return nil, refuse(http.StatusConflict, "A caller with this name already exists; use apiproxy callers rotate to issue a new token, or edit its settings in the configuration.")
		}
		return settings, nil
	})
}

// object is the body, which may be left out, by its fields.
func (c *call) object() (map[string]any, error) {
	fields := map[string]any{}
	if len(c.body) == 0 {
		return fields, nil
	}
	text, problem := c.text()
	if problem != nil {
		return nil, problem
	}
	text, err := config.ToJSON(text)
	if err != nil {
		return nil, err
	}
	var raw map[string]json.RawMessage // numbers keep their digits
	if json.Unmarshal(text, &raw) != nil {
		return nil, invalid(config.Problem{Path: "body", Message: "is not an object", Remedy: `send the caller's settings, such as {"priority":"low"}`})
	}
	for name, value := range raw {
		fields[name] = value
	}
	return fields, nil
}

func (s *Server) rotateToken(ctx context.Context, in *CallerInput) (*published, error) {
	token := &issuedToken{Secret: config.GenerateToken()}
	return s.patchCaller(ctx, in.Caller, token, func(doc *config.Document) (any, error) {
		c := doc.Callers[in.Caller]
		if c == nil {
			return nil, unknownCaller(in.Caller, doc)
		}
		tokens, last := namedTokens(c), int64(0)
		for _, t := range tokens {
			if n, err := strconv.ParseInt(t.Name, 10, 32); err == nil {
				last = max(last, n)
			}
		}
		token.Name = strconv.FormatInt(last+1, 10)
		return map[string]any{"tokens": append(tokens, config.HashedToken(token.Name, token.Secret))}, nil
	})
}

// namedTokens are copies that keep their names when their positions change.
func namedTokens(c *config.Caller) []config.Token {
	tokens := slices.Clone(c.Tokens)
	for i := range tokens {
		tokens[i].Name = c.TokenName(i)
	}
	return tokens
}

func (s *Server) removeToken(ctx context.Context, in *callerTokenInput) (*published, error) {
	return s.patchCaller(ctx, in.Caller, nil, func(doc *config.Document) (any, error) {
		c := doc.Callers[in.Caller]
		if c == nil {
			return nil, unknownCaller(in.Caller, doc)
		}
		i := c.TokenIndex(in.Token)
		if i < 0 {
			return nil, refuse(http.StatusNotFound, "The caller has no token of this name; apiproxy callers list lists them.")
		}
		return map[string]any{"tokens": slices.Delete(namedTokens(c), i, i+1)}, nil
	})
}

func (s *Server) removeCaller(ctx context.Context, in *CallerInput) (*published, error) {
	return s.patchCaller(ctx, in.Caller, nil, func(doc *config.Document) (patch any, err error) {
		if doc.Callers[in.Caller] == nil {
			err = unknownCaller(in.Caller, doc)
		}
		return nil, err
	})
}

func unknownCaller(name string, doc *config.Document) *Problem {
	if meant := config.Nearest(name, slices.Sorted(maps.Keys(doc.Callers))); meant != "" {
		return refuse(http.StatusNotFound, "The configuration has no caller of this name; did you mean %s?", meant)
	}
	return refuse(http.StatusNotFound, "The configuration has no caller of this name; apiproxy callers list lists them.")
}

// patchCaller publishes a merge patch of one caller, and shows the token if it is in force then.
func (s *Server) patchCaller(ctx context.Context, name string, token *issuedToken, patch func(*config.Document) (any, error)) (*published, error) {
	out, err := s.publish(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		change, err := patch(current.Config)
		if err != nil {
			return nil, nil, err
		}
		text, err := json.Marshal(map[string]any{"callers": map[string]any{name: change}})
		if err != nil {
			return nil, nil, err
		}
		doc, warnings, err := document.Merge(current.Config, text)
		if problems, ok := errors.AsType[config.Problems](err); ok {
			err = withoutLines(problems)
		}
		return doc, withoutLines(warnings), err
	})
	if err == nil && !out.Body.DryRun {
		out.Body.Token = token
	}
	return out, err
}

func (s *Server) registerCallers(a *api) {
	const one, token = callersPath + "/{caller}", callersPath + "/{caller}/tokens/{token}"
	handle(a, a.operation("list-callers", "GET "+callersPath, "callers", "List callers with their token names and budgets", http.StatusServiceUnavailable), s.getCallers)

	add := a.operation("add-caller", "POST "+one, "callers", "Add a caller; its token is shown once", with(publishing, http.StatusConflict)...)
	handle(a, add, s.addCaller)
	a.body(add, false, a.schemaOf(reflect.TypeFor[config.Caller]()))
	known := with(publishing, http.StatusNotFound)
	handle(a, a.operation("remove-caller", "DELETE "+one, "callers", "Remove a caller", known...), s.removeCaller)
	handle(a, a.operation("rotate-token", "POST "+one+"/tokens", "callers", "Add a token, which is shown once", known...), s.rotateToken)
	handle(a, a.operation("remove-token", "DELETE "+token, "callers", "Remove a token", known...), s.removeToken)

	codes := []int{http.StatusNotFound, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage}
	body := a.schemaOf(reflect.TypeFor[order]())
	for _, c := range []struct{ verb, state, summary string }{{"disable", "disabled", "Disable"}, {"enable", "ok", "Enable"}} {
		whole := a.operation(c.verb+"-caller", "POST "+one+"/"+c.verb, "callers", c.summary+" a caller", codes...)
		handle(a, whole, func(ctx context.Context, in *SuspendCallerInput) (*suspendOutput, error) {
			return s.suspend(ctx, Holder{Caller: in.Caller}, c.state)
		})
		a.body(whole, false, body)
		single := a.operation(c.verb+"-token", "POST "+token+"/"+c.verb, "callers", c.summary+" a token", codes...)
		handle(a, single, func(ctx context.Context, in *suspendTokenInput) (*suspendOutput, error) {
			return s.suspend(ctx, Holder{Caller: in.Caller, Token: in.Token}, c.state)
		})
		a.body(single, false, body)
	}
}
