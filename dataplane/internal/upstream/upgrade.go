package upstream

import (
	"bytes"
	"time"
)

// Upgraded is a connection that has switched protocols. One goroutine may read and another one
// write. Writes have the send timeout; reads have none.
type Upgraded struct{ *Conn }

// Upgrade takes the connection from a stream whose response was 101, with what came after the head.
func (s *Stream) Upgrade() (t Upgraded, early []byte) {
	c := s.Conn
	early, _ = c.R.Peek(c.R.Buffered())
	s.Conn, c.R, c.limit, c.writeArmed = nil, nil, time.Time{}, 0
	_ = c.raw.SetReadDeadline(time.Time{}) // an error comes again with the first read
	return Upgraded{c}, bytes.Clone(early)
}

// Read implements io.Reader.
func (t Upgraded) Read(p []byte) (int, error) {
	n, err := t.raw.Read(p)
	if t.below != nil && err == nil {
		n += t.readHeld(p[n:])
	}
	return n, err
}

// SetAckTimeout makes reads fail when written bytes stay unacknowledged for d. Zero is the system's default.
func (t Upgraded) SetAckTimeout(d time.Duration) { t.transport.SetAckTimeout(d) }
