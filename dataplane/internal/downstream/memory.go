package downstream

import (
	"bytes"
	"io"
	"time"
)

// Memory is a Session without a caller, for previews and refreshes. It discards the response.
type Memory struct {
	Head     Request
	Content  io.Reader // of the request; nil = none
	Streamed Body      // set by Stream; the owner has to close it
}

// Repeat is a session with its own copy of a request's head.
func Repeat(r Request) *Memory {
	r.Method, r.Target, r.Protocol, r.Section = bytes.Clone(r.Method), bytes.Clone(r.Target), bytes.Clone(r.Protocol), bytes.Clone(r.Section)
	return &Memory{Head: r}
}

// Request implements Session.
func (m *Memory) Request(r *Request) { *r = m.Head }

// Body implements Session.
func (m *Memory) Body() io.Reader { return m.Content }

// Buffer implements Session.
func (m *Memory) Buffer() []byte { return nil }

// Inform implements Session.
func (m *Memory) Inform(*Head) {}

// Reply implements Session.
func (m *Memory) Reply(_ *Head, body []byte) []byte { return body }

// Stream implements Session.
func (m *Memory) Stream(_ *Head, _ int64, body Body) { m.Streamed = body }

// Watch implements Session.
func (m *Memory) Watch(Canceler) {}

// Gone implements Session.
func (m *Memory) Gone() bool { return false }

// Postpone implements Session.
func (m *Memory) Postpone(time.Duration) {}
