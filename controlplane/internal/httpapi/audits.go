package httpapi

import (
	"context"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/document"
)

const auditPath = "/api/v1/audit"

// Audit is a write that somebody with a token has asked for.
type Audit struct {
	Time     time.Time `json:"time"`
	Author   string    `json:"author" doc:"The name of the token if it has one, and otherwise the name that the client has claimed."`
	Method   string    `json:"method"`
	Path     string    `json:"path"`
	Result   string    `json:"result" doc:"published, done, unchanged, incomplete, refused or failed."`
	Status   int       `json:"status"`
	Revision uint64    `json:"revision,omitempty" doc:"The revision that the change produced."`
	Reason   string    `json:"reason,omitempty"`
	Peer     string    `json:"peer,omitempty" doc:"The client address; for operators only."`

	Token         string                `json:"token,omitempty" doc:"The token that authorized the request: its name in the tokens file, or admin token. Absent if none was needed."`
	ClaimedAuthor string                `json:"claimed_author,omitempty" doc:"The header X-Change-Author, which nothing verifies."`
	Changes       []document.Difference `json:"changes,omitempty" doc:"The old and the new values. Text that looks like a key is masked."`
	Omitted       int                   `json:"omitted_changes,omitempty" doc:"The number of further changes, which did not fit into the entry."`
}

// WithChanges returns the entry with as many of the changes as fit, and without secrets.
func (a Audit) WithChanges(all []document.Difference) Audit {
	a.Changes, a.Omitted = document.ForAudit(all)
	return a
}

// IsRoutine reports whether the entry has changed only limits, totals, breakers, nodes or the cache.
func (a Audit) IsRoutine() bool {
	return !slices.ContainsFunc(a.Changes, func(d document.Difference) bool { return !d.IsRoutine() })
}

// Audits keeps the last of them, also over a restart. Safe for simultaneous use.
type Audits interface {
	// Add must not wait for a disk that does not answer.
	Add(a Audit)
	// Newest are the last ones, newest first.
	Newest() []Audit
}

type auditsOutput struct {
	Body struct {
		Entries []Audit `json:"entries" nullable:"false" doc:"The most recent write requests, newest first."`
	} `nameHint:"Audits"`
}

func (s *Server) getAudits(ctx context.Context, _ *struct{}) (*auditsOutput, error) {
	out := &auditsOutput{}
	out.Body.Entries = append([]Audit{}, s.options.Audits.Newest()...)
	if callOf(ctx).identity.Role == Viewer {
		for i := range out.Body.Entries {
			out.Body.Entries[i].Peer = ""
		}
	}
	return out, nil
}
