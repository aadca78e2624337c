package httpapi

import (
	"bytes"
	"context"
	"errors"
	"mime"
	"net/http"
	"os"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/security/keybinding"
)

// published is the answer to a change of the configuration.
type published struct {
	ETag string `header:"ETag" doc:"The current revision, for If-Match."`
	Body outcome
}

// outcome is what became of a change.
type outcome struct {
	Revision  uint64                 `json:"revision" doc:"The current revision: the new one, or the existing one after a dry run or a no-op."`
	Unchanged bool                   `json:"unchanged,omitempty" doc:"The configuration already has these values, so nothing was published."`
	Nodes     *int                   `json:"nodes,omitempty" doc:"With wait: the number of nodes that were live when the revision was published."`
	Applied   *int                   `json:"applied,omitempty" doc:"With wait: the number of those nodes that have applied the revision."`
	Pending   []Pending              `json:"pending,omitempty" doc:"With wait: the nodes that have not applied the revision."`
	DryRun    bool                   `json:"dry_run,omitempty" doc:"True for a dry run, which publishes nothing."`
	Changes   *[]document.Difference `json:"changes,omitempty" doc:"The configuration diff; returned for dry runs and reloads."`
	Warnings  []config.Problem       `json:"warnings,omitempty" doc:"Settings that are valid, but may be mistakes: the first 100 warnings that the change causes."`

	MoreWarnings  int `json:"more_warnings,omitempty" doc:"The number of warnings that the change causes beyond the first 100."`
	OlderWarnings int `json:"older_warnings,omitempty" doc:"The number of warnings that are left out because the configuration had them before the change."`

	KeysReloaded bool `json:"keys_reloaded,omitempty" doc:"True if a reload published no revision, but reloaded the API keys under apiproxy run."`

	Token *issuedToken `json:"token,omitempty" doc:"The caller's new token. It is shown only here."`
}

// warn lists the warnings that a change causes, and counts those that were there before.
func (o *outcome) warn(all, before config.Problems) {
	caused := all.Without(before)
	o.Warnings, o.MoreWarnings = caused.Listed()
	o.OlderWarnings = len(all) - len(caused)
}

// errUnchanged ends an update that would publish the document in force.
var errUnchanged = errors.New("nothing changes")

// edit makes a document out of the one in force. It may be called several times.
type edit func(current document.Published) (*config.Document, []config.Problem, error)

// publish is publishAsIs for new input, which must not add a restriction that its caller can escape.
func (s *Server) publish(ctx context.Context, edit edit) (*published, error) {
	return s.publishAsIs(ctx, func(current document.Published) (*config.Document, []config.Problem, error) {
		doc, warnings, err := edit(current)
		if err == nil {
			err = config.EscapableRestrictions(current.Config, doc)
		}
		return doc, warnings, err
	})
}

// publishAsIs brings a change into force, or shows what it would do.
//
// A change that names the revision it is based on always becomes a new one, even
// if the documents are equal: of two writers who name the same revision exactly
// one wins. Any other change that changes nothing publishes nothing, so that a
// job which repeats a setting does not fill the history.
func (s *Server) publishAsIs(ctx context.Context, edit edit) (*published, error) {
	c := callOf(ctx)
	match, problem := precondition(c.request.Header, false)
	if problem != nil {
		return nil, s.fail(ctx, problem)
	}
	var warnings, warningsBefore []config.Problem
	var before, after *config.Document
	next := func(current document.Published) (doc *config.Document, err error) {
		c.from = current.Revision
		if match.given && !match.match(current.Revision) {
			return nil, stale(match, current.Revision)
		}
		if doc, warnings, err = edit(current); err != nil {
			return nil, err
		}
		if err := doc.Fits(); err != nil {
			return nil, err
		}
		mixed, err := s.options.Backend.Admit(ctx, current.Config, doc)
		if err != nil {
			return nil, err
		}
		advice := s.options.Backend.Advise(doc)
		warnings, warningsBefore = slices.Concat(warnings, mixed, advice), current.Warnings
		if current.Config != nil && len(advice) > 0 && !c.change.dryRun { // Only the controller has this advice, so a dry run lists all of it.
			warningsBefore = slices.Concat(warningsBefore, s.options.Backend.Advise(current.Config))
		}
		conditional := match.given && !match.any
		if !c.change.dryRun && !conditional && document.Same(doc, current.Config) {
			return nil, errUnchanged
		}
		fresh := *doc // it may be a document that was published before, with its number
		fresh.Revision = 0
		before, after = current.Config, &fresh
		return &fresh, nil
	}
	if c.change.dryRun {
		out, ofKeys, err := s.preview(ctx, next)
		if err == nil {
			out.Body.warn(append(warnings, ofKeys...), warningsBefore)
		}
		return out, err
	}
	acting, cancel := act(ctx)
	defer cancel()
	revision, err := s.options.Backend.Update(acting, c.change.author, c.change.reason, next)
	unchanged := errors.Is(err, errUnchanged)
	if after != nil && (err == nil || errors.Is(err, ErrUncertain)) {
		c.changes = document.Changes(before, after)
	}
	if err != nil && !unchanged {
		return nil, s.fail(ctx, err)
	}
	c.result = "published"
	if unchanged {
		c.result, revision = "unchanged", c.from
	}
	c.to = revision
	out := &published{ETag: etag(revision), Body: outcome{Revision: revision, Unchanged: unchanged}}
	out.Body.warn(warnings, warningsBefore)
	if c.change.wait > 0 {
		s.await(ctx, &out.Body)
	}
	return out, nil
}

// act is the context of what changes something: it goes on when the client has
// gone, so that the audit knows how it ended, though not for ever.
func act(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), actTimeout)
}

// preview returns the outcome of a dry run, and its warnings about keys.
func (s *Server) preview(ctx context.Context, next func(document.Published) (*config.Document, error)) (out *published, ofKeys []config.Problem, err error) {
	current, err := s.options.Backend.Current(ctx)
	if err != nil {
		return nil, nil, s.fail(ctx, err)
	}
	doc, err := next(current)
	if err != nil {
		return nil, nil, s.fail(ctx, err)
	}
	changes := document.Changes(current.Config, doc)
	if s.options.BindKeys {
		ofKeys = newKeyDestinations(current.Config, doc)
	}
	callOf(ctx).result = "dry_run"
	return &published{ETag: etag(current.Revision), Body: outcome{
		Revision: current.Revision, DryRun: true, Unchanged: len(changes) == 0, Changes: &changes,
	}}, ofKeys, nil
}

// newKeyDestinations warns of secrets that a change sends to further hosts. It cannot be certain,
// because the nodes may have other variables and files than the controller.
func newKeyDestinations(before, after *config.Document) (warnings []config.Problem) {
	policy := keybinding.New(os.LookupEnv, nil)
	policy.Trust(before)
	for _, refusal := range policy.Check(after) {
		warnings = append(warnings, config.Problem{
			Path:    refusal.Path,
			Message: refusal.Reason,
			Remedy:  "do that on every node before this change, unless the nodes permit it already",
		})
	}
	return warnings
}

// await fills in how far a revision has come within the time that the client
// grants.
func (s *Server) await(ctx context.Context, out *outcome) {
	ctx, cancel := s.waiting(ctx, callOf(ctx).change.wait)
	defer cancel()
	applied := s.options.Backend.Applied(ctx, out.Revision)
	out.Nodes, out.Applied, out.Pending = &applied.Nodes, &applied.Applied, applied.Pending
}

// waiting is the context of a wait, which ends early when the client goes or the
// server stops. It moves the deadlines of the connection.
func (s *Server) waiting(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	control := http.NewResponseController(callOf(ctx))
	_ = control.SetReadDeadline(time.Time{}) // what is watched now is whether the client goes
	_ = control.SetWriteDeadline(time.Now().Add(wait + writeTimeout))
	ctx, cancel := context.WithTimeout(ctx, wait)
	stop := context.AfterFunc(s.stopping, cancel)
	return ctx, func() { stop(); cancel() }
}

// fail turns an error of the backend into an answer, and keeps it for the audit.
func (s *Server) fail(ctx context.Context, err error) error {
	c := callOf(ctx)
	problem, logged := answerTo(err)
	if logged && c.request.Context().Err() == nil {
		s.options.Log.Error("the control plane could not handle a request", "method", method(c.request.Method), "route", route(c.pattern), "status", problem.Status, "error", err.Error())
	}
	c.problem = problem.to(c.request)
	return problem
}

// text is the body of a write as config reads it. What does not say that it is
// YAML is JSON, so that a slip does not pass as something else.
func (c *call) text() ([]byte, *Problem) {
	body, err := plain.Text(c.body)
	if err != nil {
		return nil, invalid(config.Problem{Path: "body", Message: err.Error()})
	}
	body = bytes.TrimLeft(body, " \t\r\n")
	kind, _, _ := mime.ParseMediaType(c.request.Header.Get("Content-Type"))
	if kind != "application/yaml" && !bytes.HasPrefix(body, []byte("{")) {
		message := "is not a JSON object"
		if len(body) == 0 {
			message = "is empty"
		}
		return nil, invalid(config.Problem{Path: "body", Message: message, Remedy: "send an object that begins with {, or YAML with Content-Type: application/yaml"})
	}
	return c.body, nil
}
