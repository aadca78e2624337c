package socket

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// unsent is how much a connection takes that it cannot send yet, in bytes.
const unsent = 128 << 10

// Control is for net.ListenConfig. It bounds what the system takes from us for a client
// that reads slowly, megabytes otherwise: a crowd of them would keep all others waiting
// while it is copied. What is on its way to a fast client is not bounded by it.
func Control(_, _ string, c syscall.RawConn) (err error) {
	failed := c.Control(func(fd uintptr) { // which the accepted connections inherit
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
	})
	if failed != nil {
		return failed
	}
	return err
}
