//go:build !linux

package socket

import "time"

// SetAckTimeout does nothing, because the option is that of Linux.
func (*Conn) SetAckTimeout(time.Duration) {}
