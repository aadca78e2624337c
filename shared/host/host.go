// Package host is what a program needs from its machine: ports, connections and the boot clock.
// A nil Host is the real machine. Package hosttest has machines on a network in memory.
package host

import (
	"context"
	"net"
)

// Host stands in for the real machine. Its methods must be safe for concurrent use.
type Host interface {
	// Listen opens a TCP port. A controller needs a listener that is a [Duplicator] or a socket.
	Listen(ctx context.Context, c net.ListenConfig, address string) (net.Listener, error)
	// Dial opens a TCP connection.
	Dial(ctx context.Context, d net.Dialer, address string) (net.Conn, error)
	// BootClock returns the nanoseconds since the machine started, including those it slept.
	BootClock() int64
}

// Listen opens a TCP port of h, or of the real machine if h is nil.
func Listen(ctx context.Context, h Host, c net.ListenConfig, address string) (net.Listener, error) {
	if h == nil {
		return c.Listen(ctx, "tcp", address)
	}
	return h.Listen(ctx, c, address)
}

// Dialer returns a function that connects from h. If h is nil, that is d.DialContext itself.
func Dialer(h Host, d net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	if h == nil {
		return d.DialContext
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		return h.Dial(ctx, d, address)
	}
}

// Duplicator is a listener without a file descriptor that can still share its port.
type Duplicator interface {
	// Duplicate returns another listener at the port, which stays open until all are closed.
	Duplicate() (net.Listener, error)
}

// State is what a read would find on a connection.
type State struct {
	Unread bool // Bytes have arrived.
	Ended  bool // No more will arrive.
}

// Peeker is a connection without a file descriptor that can still be inspected.
type Peeker interface {
	// Peek neither waits nor consumes anything, and ignores deadlines.
	Peek() State
}

// Peek returns the state of c, or the zero State if c is not a [Peeker].
func Peek(c net.Conn) State {
	if p, ok := c.(Peeker); ok {
		return p.Peek()
	}
	return State{}
}
