// Package socket reads and writes TCP connections with few and cheap system calls.
//
// Package net tells Go's scheduler of every call, because it might block. A call on a
// socket never does, but one that takes a few microseconds looks as if it did: another
// thread goes on in its place, and the runtime wakes up every 20 µs to look for more
// of them. Here the scheduler is not told.
package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"apiproxy.internal/shared/host"
)

// Conn is a connection. One goroutine may read and another one write at a time; Close
// and the deadlines are for all.
type Conn struct {
	net.Conn
	raw syscall.RawConn // nil: there is no system socket below

	in, out transfer
	awaits  bool  // the next Write does, see AwaitAnswer
	asked   bool  // and has sent all
	silence error // what ended that wait in place of an answer

	// Steps of in and out. They are kept, because making them allocates.
	recv, send, ask func(fd uintptr) (done bool)
	look            func(fd uintptr)
}

// transfer is what Read or Write is about.
type transfer struct {
	buf   []byte        // to be filled, or left to be sent
	n     int           // bytes of the last system call
	errno syscall.Errno // of it
}

// New takes c over. All its bytes must pass through the result.
func New(c net.Conn) *Conn {
	s := &Conn{Conn: c}
	if sc, ok := c.(syscall.Conn); ok {
		s.raw, _ = sc.SyscallConn()
	}
	s.recv, s.send, s.ask, s.look = s.recvNow, s.sendNow, s.askNow, s.lookNow
	return s
}

// Read implements io.Reader.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.silence; err != nil {
		c.silence = nil
		return 0, err
	}
	if c.raw == nil || len(p) == 0 {
		return c.Conn.Read(p)
	}
	c.in.buf = p
	err := c.raw.Read(c.recv)
	c.in.buf = nil
	if err != nil || c.in.errno != 0 {
		return 0, c.failure("read", err, c.in.errno)
	}
	if c.in.n == 0 {
		return 0, io.EOF
	}
	return c.in.n, nil
}

func (c *Conn) recvNow(fd uintptr) bool {
	c.in.n, c.in.errno = receive(fd, c.in.buf, 0)
	return c.in.errno != syscall.EAGAIN
}

// Write implements io.Writer.
func (c *Conn) Write(p []byte) (int, error) {
	if c.raw == nil {
		return c.Conn.Write(p)
	}
	c.out.buf = p
	if c.awaits && c.sendAndWait() {
		return len(p), nil
	}
	err := c.raw.Write(c.send)
	sent := len(p) - len(c.out.buf)
	c.out.buf = nil
	if err != nil || c.out.errno != 0 {
		return sent, c.failure("write", err, c.out.errno)
	}
	return sent, nil
}

func (c *Conn) sendNow(fd uintptr) bool {
	for c.out.errno = 0; len(c.out.buf) > 0 && c.out.errno == 0; c.out.buf = c.out.buf[c.out.n:] {
		c.out.n, c.out.errno = send(fd, c.out.buf)
	}
	return c.out.errno != syscall.EAGAIN
}

// AwaitAnswer lets the next Write return only when there is something to read, the read
// deadline has passed or the connection has ended; the next Read tells which. That
// saves a call: a Read looks first and waits then, and would find nothing. What is
// written must be all that the other side needs to answer.
func (c *Conn) AwaitAnswer() { c.awaits = c.raw != nil }

// sendAndWait reports whether all was sent. If not, Write has to go on, or to fail.
func (c *Conn) sendAndWait() bool {
	c.awaits, c.asked = false, false
	err := c.raw.Read(c.ask)
	if err != nil && c.asked {
		c.silence = c.failure("read", err, 0)
	}
	return c.asked
}

// askNow sends within a read, so that no answer can come before the wait for it.
func (c *Conn) askNow(fd uintptr) bool {
	if c.asked {
		return true // there it is
	}
	c.sendNow(fd)
	c.asked = len(c.out.buf) == 0
	return !c.asked
}

// IsQuiet reports, without waiting, that the other side has neither ended the
// connection nor sent anything that was not read.
func (c *Conn) IsQuiet() bool {
	if c.raw == nil {
		return host.Peek(c.Conn) == host.State{}
	}
	// Not Read: that fails once a deadline has passed.
	return c.raw.Control(c.look) == nil && c.in.errno == syscall.EAGAIN
}

func (c *Conn) lookNow(fd uintptr) {
	var b [1]byte
	_, c.in.errno = receive(fd, b[:], syscall.MSG_PEEK)
}

// failure is the error of package net for a call that ended with errno, or for which
// the wait ended with err.
func (c *Conn) failure(op string, err error, errno syscall.Errno) error {
	var waited *net.OpError
	if err == nil {
		err = os.NewSyscallError(op, errno)
	} else if errors.As(err, &waited) {
		err = waited.Err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
