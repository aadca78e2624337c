package socket

import (
	"time"

	"golang.org/x/sys/unix"
)

// SetAckTimeout ends the connection when written bytes stay unacknowledged for d. With zero, the
// system retransmits them for about a quarter of an hour.
func (c *Conn) SetAckTimeout(d time.Duration) {
	if c.raw == nil {
		return
	}
	// This fails only for a closed connection, which the next read reports.
	_ = c.raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}
