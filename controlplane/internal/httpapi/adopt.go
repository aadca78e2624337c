package httpapi

import (
	"context"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

type adoptInput struct {
	PublishParams
	IfMatch string `header:"If-Match" doc:"Apply the change only if this ETag is current. If omitted, the change is unconditional." example:"\"3\""`
	Name    string `query:"name" doc:"The plan to update, or the provider to update along with its plan. Defaults to all built-in plans and all providers with a recorded preset."`
	Preset  string `query:"preset" doc:"The preset of that provider, if none is recorded."`
}

func (s *Server) adopt(ctx context.Context, in *adoptInput) (*published, error) {
	return s.publish(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		return document.Adopt(current.Config, in.Name, in.Preset)
	})
}
