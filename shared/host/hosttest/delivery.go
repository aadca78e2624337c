package hosttest

import (
	"sync"
	"syscall"
	"time"
)

// handshakeWrites bounds a handshake, so that a loop on a new connection cannot stop the clock.
const handshakeWrites = 16

// pair is what both ends of a connection share. The methods in this file need mu to be held.
type pair struct {
	mu          *sync.Mutex
	link        *Link
	number      int
	opened      time.Time
	segments    int
	serverFirst bool
}

// segment is data, or the end of it, on its way.
type segment struct {
	due       time.Time
	handshake bool
	data      []byte
	end       error // Reads return it after all data.
	closed    bool  // The sender reads no more either.
}

func (c *conn) send(s segment) {
	if c.segments == 0 {
		c.serverFirst = !c.isClient
	}
	c.segments++
	s.due = time.Now()
	s.handshake = c.serverFirst && c.segments <= handshakeWrites && s.due.Equal(c.opened)
	if !s.handshake {
		s.due = s.due.Add(c.link.delay)
	}
	c.peer.inFlight = append(c.peer.inFlight, s)
	c.peer.buffered += len(s.data)
	if len(c.peer.inFlight) == 1 {
		c.peer.changed.notify()
	}
}

// receive takes in what is due, and returns when more will be. That is zero if it is unknown.
func (c *conn) receive() time.Time {
	for len(c.inFlight) > 0 {
		s := c.inFlight[0]
		if c.link.isSilent() && !s.handshake {
			break
		}
		if s.due.After(time.Now()) {
			return s.due
		}
		c.inFlight[0] = segment{}
		c.inFlight = c.inFlight[1:]
		if c.readErr == nil {
			c.arrived.Write(s.data)
			c.readErr = s.end
		}
		c.peerClosed = c.peerClosed || s.closed
	}
	return time.Time{}
}

// reset breaks this end without telling the peer.
func (c *conn) reset() {
	c.inFlight = nil
	c.writeErr = syscall.EPIPE
	if c.readErr == nil {
		c.readErr = syscall.ECONNRESET
	}
}

func (c *conn) closeWith(end error) {
	c.closed = true
	c.send(segment{end: end, closed: true})
	c.changed.notify()
	delete(c.link.network.conns, c)
}

// earlier treats the zero time as never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

func hasPassed(deadline time.Time) bool {
	return !deadline.IsZero() && !deadline.After(time.Now())
}
