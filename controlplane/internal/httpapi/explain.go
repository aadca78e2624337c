package httpapi

import (
	"context"
	"net/http"
	"reflect"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
)

type explainInput struct {
	RequestID string `query:"request_id" doc:"The request id, as in the response's X-Proxy-Request-ID, in the problem document and in access.log." example:"4f1c2a9be07d5d3e8a6b90c1d2e3f405"`
}

type explainOutput struct{ Body explain.Answer }

// getExplain asks the nodes how a request went.
func (s *Server) getExplain(ctx context.Context, in *explainInput) (*explainOutput, error) {
	if in.RequestID == "" {
		return nil, s.fail(ctx, invalid(config.Problem{Path: "query.request_id", Message: "is missing", Remedy: "take it from the response's X-Proxy-Request-ID, or from access.log"}))
	}
	found, silent := s.options.Backend.Explain(ctx, in.RequestID)
	if len(found) == 0 {
		return nil, s.fail(ctx, refuse(http.StatusNotFound, "%s", explain.Forgotten(in.RequestID, silent)))
	}
	return &explainOutput{explain.Answer{Requests: found, Silent: append([]string{}, silent...)}}, nil
}

type previewOutput struct {
	Body explain.Request
}

// postExplain asks a node how a request would be answered.
func (s *Server) postExplain(ctx context.Context, _ *struct{}) (*previewOutput, error) {
	text, problem := callOf(ctx).text()
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	var q explain.Question
	if err := config.Decode(text, "", &q); err != nil {
		return nil, s.fail(ctx, err)
	}
	r, err := s.options.Backend.Preview(ctx, q)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	return &previewOutput{r}, nil
}

func (s *Server) registerExplain(a *api) {
	handle(a, a.operation("explain-request", "GET "+explain.Path, "explain", "Explain the response to a request", http.StatusBadRequest, http.StatusUnauthorized, http.StatusNotFound), s.getExplain)
	preview := a.operation("preview-request", "POST "+explain.Path, "explain", "Preview a request without sending it or using quota", http.StatusNotFound, http.StatusServiceUnavailable)
	handle(a, preview, s.postExplain)
	a.body(preview, true, a.schemaOf(reflect.TypeFor[explain.Question]()))
}
