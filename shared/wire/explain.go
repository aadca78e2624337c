package wire

import "apiproxy.internal/shared/explain"

// Explain is what a controller asks a node about requests: how one went, by its id, or how one
// would be answered now.
type Explain struct {
	Head
	RequestID string            `json:"id,omitempty"`
	Preview   *explain.Question `json:"preview,omitempty"` // nil = RequestID is asked for
	Running   bool              `json:"running,omitempty"` // requests Explained.Running instead
}

// Explained is the node's answer.
type Explained struct {
	Head
	Requests []explain.Request `json:"requests,omitempty"` // without words; the newest first
	Wrong    string            `json:"wrong,omitempty"`    // with the question; empty = nothing
	Running  *Running          `json:"running,omitempty"`
}
