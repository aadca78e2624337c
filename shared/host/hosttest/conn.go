package hosttest

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"apiproxy.internal/shared/host"
)

// conn is one end of a connection. It has no goroutine: whoever looks at it takes in what is due.
type conn struct {
	*pair
	host     *Host
	addr     *net.TCPAddr
	peer     *conn
	isClient bool
	changed  signal

	inFlight []segment
	arrived  bytes.Buffer
	buffered int // These bytes are in flight or have arrived.

	readDeadline, writeDeadline time.Time
	readErr, writeErr           error
	closed, peerClosed          bool
	resetOnClose                bool
}

func (c *conn) LocalAddr() net.Addr  { return c.addr }
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

func (c *conn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		next := c.receive()
		switch {
		case c.closed:
			return 0, opError("read", c.peer.addr, net.ErrClosed)
		case hasPassed(c.readDeadline):
			return 0, opError("read", c.peer.addr, os.ErrDeadlineExceeded)
		case c.arrived.Len() > 0 || len(p) == 0:
			if c.buffered >= c.link.buffer {
				c.peer.changed.notify()
			}
			n, _ := c.arrived.Read(p)
			c.buffered -= n
			return n, nil
		case c.readErr != nil:
			return 0, opError("read", c.peer.addr, c.readErr)
		}
		c.changed.wait(c.mu, earlier(next, c.readDeadline))
	}
}

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	observe := c.link.observe
	c.mu.Unlock()
	if observe != nil {
		observe(Packet{Connection: c.number, FromClient: c.isClient, Data: p})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := c.write(p)
	c.link.counts.Writes++
	if c.isClient {
		c.link.counts.Sent += n
	} else {
		c.link.counts.Received += n
	}
	return n, opError("write", c.peer.addr, err)
}

func (c *conn) write(p []byte) (written int, err error) {
	for {
		next := c.receive()
		size := min(len(p)-written, c.link.buffer-c.peer.buffered)
		switch {
		case c.closed:
			return written, net.ErrClosed
		case hasPassed(c.writeDeadline):
			return written, os.ErrDeadlineExceeded
		case c.writeErr != nil:
			return written, c.writeErr
		case size > 0:
			c.send(segment{data: bytes.Clone(p[written : written+size])})
			written += size
		}
		if c.peerClosed { // As with TCP, the first write to a closed peer still succeeds.
			c.writeErr = syscall.EPIPE
		}
		if written == len(p) {
			return written, nil
		}
		if c.writeErr == nil {
			c.changed.wait(c.mu, earlier(next, c.writeDeadline))
		}
	}
}

// Peek implements host.Peeker.
func (c *conn) Peek() host.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.receive()
	return host.State{Unread: c.arrived.Len() > 0, Ended: c.closed || c.readErr != nil}
}

func (c *conn) Close() error {
	return c.update("close", func() {
		if c.resetOnClose {
			c.closeWith(syscall.ECONNRESET)
		} else {
			c.closeWith(io.EOF)
		}
	})
}

// CloseWrite ends only the direction in which this end writes.
func (c *conn) CloseWrite() error {
	return c.update("close", func() {
		c.writeErr = syscall.EPIPE
		c.send(segment{end: io.EOF})
	})
}

// SetLinger with 0 makes Close reset the connection.
func (c *conn) SetLinger(seconds int) error {
	return c.update("set", func() { c.resetOnClose = seconds == 0 })
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.update("set", func() {
		c.readDeadline = t
		c.writeDeadline = t
	})
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline = t })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.update("set", func() { c.writeDeadline = t })
}

// update changes an open connection and wakes its reader and writer.
func (c *conn) update(op string, apply func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return opError(op, c.peer.addr, net.ErrClosed)
	}
	apply()
	c.changed.notify()
	return nil
}

// opError wraps an error as package net does.
func opError(op string, addr net.Addr, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: addr, Err: err}
}
