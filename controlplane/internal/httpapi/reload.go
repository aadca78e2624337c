package httpapi

import (
	"context"
	"net/http"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

// Reloaded is what an edit of the configuration file has changed, or would change.
type Reloaded struct {
	From, To uint64 // These revisions are equal if nothing was published.
	Changes  []document.Difference
	// WarningsBefore are those of the revision From.
	Warnings, WarningsBefore []config.Problem

	KeysReloaded bool
}

func (s *Server) reload(ctx context.Context, _ *PublishParams) (*published, error) {
	c := callOf(ctx)
	if s.options.Reload == nil {
		return nil, s.fail(ctx, refuse(http.StatusConflict, "This controller reads no configuration file."))
	}
	acting, cancel := act(ctx)
	defer cancel()
	done, err := s.options.Reload(acting, c.change.dryRun)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.from, c.to = done.From, done.To
	changes := append([]document.Difference{}, done.Changes...)
	out := &published{ETag: etag(done.To), Body: outcome{
		Revision: done.To, DryRun: c.change.dryRun, Unchanged: len(changes) == 0, Changes: &changes, KeysReloaded: done.KeysReloaded,
	}}
	out.Body.warn(done.Warnings, done.WarningsBefore)
	switch {
	case c.change.dryRun:
		c.result = "dry_run"
	case out.Body.Unchanged:
		c.result = "unchanged"
	default:
		c.result = "published"
		c.changes = changes
	}
	if c.change.wait > 0 && !c.change.dryRun {
		s.await(ctx, &out.Body)
	}
	return out, nil
}
