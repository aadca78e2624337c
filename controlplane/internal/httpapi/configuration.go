package httpapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

// shownDocument is a configuration as the API shows it, with its revision.
type shownDocument struct{ config.Document }

// MarshalJSON is the canonical form.
func (d shownDocument) MarshalJSON() ([]byte, error) { return d.JSON(), nil }

// Degraded is in the header of an answer that may lack the newest changes.
type Degraded struct {
	Degraded string `header:"X-Degraded" doc:"Set to copy if the NATS store is unavailable and the response comes from the controller's local copy, which may lack changes made through other controllers. If absent, the response includes every change acknowledged before the request."`
}

func degraded(p document.Published) (d Degraded) {
	if p.Copied {
		d.Degraded = "copy"
	}
	return d
}

func showDocument(r document.Published) shownDocument {
	doc := *r.Config
	doc.Revision = r.Revision
	return shownDocument{doc}
}

type configInput struct {
	IfNoneMatch string `header:"If-None-Match" doc:"The ETag of the client's cached configuration; the response is 304 if it is still current."`
}

type configOutput struct {
	Status int
	ETag   string `header:"ETag" doc:"The revision, for If-Match."`
	Degraded
	Body shownDocument
}

func (s *Server) getConfig(ctx context.Context, _ *configInput) (*configOutput, error) {
	current, err := s.options.Backend.Current(ctx)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	out := &configOutput{Status: http.StatusOK, ETag: etag(current.Revision), Degraded: degraded(current), Body: showDocument(current)}
	if known, err := readTags(callOf(ctx).request.Header, "If-None-Match"); err == nil && known.weakMatch(current.Revision) {
		out.Status = http.StatusNotModified
	}
	return out, nil
}

// PutInput is what a change needs that says what it is based on.
type PutInput struct {
	PublishParams
	IfMatch string `header:"If-Match" required:"true" doc:"The ETag of the configuration being replaced; * matches any revision." example:"\"3\""`
}

func (s *Server) putConfig(ctx context.Context, _ *PutInput) (*published, error) {
	c := callOf(ctx)
	if _, problem := precondition(c.request.Header, true); problem != nil {
		return nil, s.fail(ctx, problem)
	}
	text, problem := c.text()
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	return s.publish(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		doc, warnings, err := current.Config.ParseReplacement(text)
		if err != nil {
			return nil, nil, err
		}
		var revived []config.Problem
		if current.Config != nil {
			revived = current.Config.Commands().Revived(doc)
		}
		return doc.InheritPresets(current.Config), append(revived, warnings...), config.KeysInURLs(current.Config, doc)
	})
}

type patchInput struct {
	PublishParams
	IfMatch string `header:"If-Match" doc:"Apply the patch only if this ETag is current. If omitted, the patch is unconditional." example:"\"3\""`
}

func (s *Server) patchConfig(ctx context.Context, _ *patchInput) (*published, error) {
	text, problem := callOf(ctx).text()
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	patch, err := config.ToJSON(text)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	return s.publish(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		doc, warnings, err := document.Merge(current.Config, patch)
		if err == nil {
			err = config.KeysInURLs(current.Config, doc)
		}
		if problems, ok := errors.AsType[config.Problems](err); ok {
			err = withoutLines(problems)
		}
		return doc, withoutLines(warnings), err
	})
}

// withoutLines drops the lines of a text that the client has never seen.
func withoutLines(problems config.Problems) config.Problems {
	problems = slices.Clone(problems)
	for i := range problems {
		problems[i].Line = 0
	}
	return problems
}

// Entry is one line of the history.
type Entry struct {
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	Author   string    `json:"author"`
	Reason   string    `json:"reason"`
}

func entryOf(r document.Published) Entry { return Entry{r.Revision, r.Time.UTC(), r.Author, r.Reason} }

type revisionsOutput struct {
	Body struct {
		Revisions []Entry `json:"revisions" nullable:"false" doc:"The last 64 revisions, newest first."`
	} `nameHint:"Revisions"`
}

func (s *Server) getRevisions(ctx context.Context, _ *struct{}) (*revisionsOutput, error) {
	all, err := s.options.Backend.Revisions(ctx)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	out := &revisionsOutput{}
	out.Body.Revisions = make([]Entry, 0, len(all))
	for _, r := range all {
		out.Body.Revisions = append(out.Body.Revisions, entryOf(r))
	}
	return out, nil
}

// RevisionParam names a revision.
type RevisionParam struct {
	N string `path:"n" doc:"The revision number." pattern:"^[0-9]+$" example:"3"`
}

type revisionOutput struct {
	Body struct {
		Entry
		Changes *[]document.Difference `json:"changes,omitempty" doc:"The changes from the previous revision; absent if that revision is no longer stored."`
		Config  shownDocument          `json:"config"`
		Presets []config.PresetRecord  `json:"presets,omitempty" doc:"The recorded presets that this revision's providers were expanded from."`
	} `nameHint:"RevisionWithConfig"`
}

func (s *Server) getRevision(ctx context.Context, in *RevisionParam) (*revisionOutput, error) {
	found, err := s.findRevision(ctx, in.N)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	out := &revisionOutput{}
	out.Body.Entry = entryOf(found)
	out.Body.Config = showDocument(found)
	out.Body.Presets = found.Config.Presets()
	if out.Body.Changes, err = s.changes(ctx, found); err != nil {
		return nil, s.fail(ctx, err)
	}
	return out, nil
}

// changes are the differences between a revision and the one before it, if that is kept.
func (s *Server) changes(ctx context.Context, of document.Published) (*[]document.Difference, error) {
	all, err := s.options.Backend.Revisions(ctx)
	if err != nil {
		return nil, err
	}
	before := slices.IndexFunc(all, func(r document.Published) bool { return r.Revision < of.Revision }) // newest first
	if before < 0 {
		return nil, nil
	}
	old, err := s.options.Backend.Revision(ctx, all[before].Revision)
	if errors.Is(err, ErrUnknown) {
		return nil, nil // dropped at this moment
	}
	changes := document.Changes(old.Config, of.Config)
	return &changes, err
}

func (s *Server) findRevision(ctx context.Context, number string) (document.Published, error) {
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return document.Published{}, refuse(http.StatusNotFound, "The revision must be an integer; /api/v1/config/revisions lists the last 64.")
	}
	return s.options.Backend.Revision(ctx, n)
}

type restoreInput struct {
	RevisionParam
	PutInput
}

func (s *Server) restore(ctx context.Context, in *restoreInput) (*published, error) {
	if _, problem := precondition(callOf(ctx).request.Header, true); problem != nil {
		return nil, s.fail(ctx, problem)
	}
	old, err := s.findRevision(ctx, in.N)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	if c := callOf(ctx); c.change.reason == "" {
		c.change.reason = "restored revision " + strconv.FormatUint(old.Revision, 10)
	}
	return s.publishAsIs(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		if current.Config == nil {
			return old.Config, nil, nil
		}
		return current.Config.Restored(old.Config)
	})
}
