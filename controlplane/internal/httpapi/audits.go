package httpapi

import (
	"context"
	"time"
)

const auditPath = "/api/v1/audit"

// Audit is a write that somebody with a token has asked for.
type Audit struct {
	Time     time.Time `json:"time"`
	Author   string    `json:"author"`
	Method   string    `json:"method"`
	Path     string    `json:"path"`
	Result   string    `json:"result" doc:"published, done, unchanged, incomplete, refused or failed."`
	Status   int       `json:"status"`
	Revision uint64    `json:"revision,omitempty" doc:"The revision that the change produced."`
	Reason   string    `json:"reason,omitempty"`
	Peer     string    `json:"peer,omitempty" doc:"The client address; for operators only."`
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
