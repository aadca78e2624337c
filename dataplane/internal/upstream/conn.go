package upstream

import (
	"bufio"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/sys/socket"
)

// maxPiece bounds what is handed to the network under one send timeout, in
// bytes; it is the size of a TLS record.
const maxPiece = 16 << 10

// Conn is one connection to the upstream, used by one exchange, and so by one
// goroutine, at a time.
type Conn struct {
	R *bufio.Reader // reads through the silence timeout

	raw       net.Conn // TLS, or the transport itself
	transport *socket.Conn
	below     *belowTLS // nil: there is no TLS
	pool      *Pool
	timeouts  Timeouts
	limit     time.Time // no exchange goes on after it; zero = no limit
	born      time.Time
	idleFrom  time.Duration // since born
	idleFor   time.Duration // before this exchange
	reused    bool
	rested    bool
	attempted bool // this exchange has called Write
	wrote     bool // any request byte of this exchange left
	received  bool // any response byte of this exchange arrived
	filled    bool // the last read got all that it had room for: there may be more
	drained   bool // TLS holds nothing that it has taken from the socket
	inUse     atomic.Bool

	// Deadlines as times since born: reading the monotonic clock alone costs half
	// of time.Now. 0 = none known.
	readArmed, writeArmed time.Duration

	probe [1]byte // for alive, which must not allocate
}

func newConn(transport *socket.Conn, raw net.Conn, p *Pool) *Conn {
	c := &Conn{raw: raw, transport: transport, pool: p, born: time.Now()}
	c.R = bufio.NewReaderSize(reader{c}, bufferSize)
	return c
}

// Reused reports that the connection served an earlier exchange, so the
// upstream may have closed it meanwhile.
func (c *Conn) Reused() bool { return c.reused }

// Rested reports that the connection was idle for longer before this exchange than the
// upstream is known to keep one. Only a request that can be sent again should use it.
func (c *Conn) Rested() bool { return c.rested }

// Wrote reports that a byte of this exchange's request was handed to the
// network.
func (c *Conn) Wrote() bool { return c.wrote }

// Received reports that a byte of this exchange's response arrived.
func (c *Conn) Received() bool { return c.received }

// begin prepares the connection for an exchange that ends at limit at the
// latest (zero = open-ended).
func (c *Conn) begin(t Timeouts, limit time.Time) {
	if limit != c.limit || t != c.timeouts {
		// Deadlines that were armed for other bounds say nothing any more.
		c.readArmed, c.writeArmed = 0, 0
	}
	c.timeouts, c.limit = t, limit
	c.attempted, c.wrote, c.received = false, false, false
	c.inUse.Store(true)
	// A deadline that is set by the read itself, deep in the parser, costs a client's
	// connection twice the stack. An error comes again there.
	_ = c.arm(&c.readArmed, t.Read, c.raw.SetReadDeadline)
}

// SetLimit moves the end of the exchange, as Get's limit has it. It belongs to the
// goroutine that uses the connection.
func (c *Conn) SetLimit(limit time.Time) { c.limit = limit }

// Pauses reports whether the next n bytes take longer than d. They can be read all the same.
func (c *Conn) Pauses(n int, d time.Duration) bool {
	if c.R.Buffered() >= n {
		return false
	}
	defer c.SetLimit(c.limit)
	c.SetLimit(time.Now().Add(d))
	_, err := c.R.Peek(n)
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// Write implements io.Writer. The send timeout holds for each piece of a long
// write, so that an upstream that takes it slowly is not taken for a silent one.
func (c *Conn) Write(p []byte) (written int, err error) {
	c.attempted = true
	for {
		piece := p[written:min(written+maxPiece, len(p))]
		if err = c.arm(&c.writeArmed, c.timeouts.Send, c.raw.SetWriteDeadline); err != nil {
			return written, err
		}
		n, err := c.raw.Write(piece)
		written += n
		c.wrote = c.wrote || n > 0
		if err != nil || written == len(p) {
			return written, err
		}
	}
}

// Ask is the Write that ends a request. It returns when the answer begins to come, or
// does not come in time, which the next read tells.
func (c *Conn) Ask(p []byte) (int, error) {
	if len(p) <= maxPiece { // a single write, also with TLS
		if err := c.arm(&c.readArmed, c.timeouts.Read, c.raw.SetReadDeadline); err != nil {
			return 0, err
		}
		c.transport.AwaitAnswer()
	}
	return c.Write(p)
}

// reader is what R reads from; a type of its own keeps Read off Conn, where it
// would bypass R's buffer.
type reader struct{ c *Conn }

func (r reader) Read(p []byte) (int, error) {
	c := r.c
	if err := c.arm(&c.readArmed, c.timeouts.Read, c.raw.SetReadDeadline); err != nil {
		return 0, err
	}
	n, err := c.raw.Read(p)
	if c.below != nil && err == nil {
		n += c.readHeld(p[n:])
	}
	if n > 0 {
		if !c.received {
			c.pool.trust.prove(c.idleFor)
		}
		c.received, c.filled = true, n == len(p)
	}
	return n, err
}

// arm sets a deadline for an operation that may be silent for d. Setting one
// costs more than the rest of a small read, so a deadline is armed an eighth
// too long and left alone until less than d remains: a timeout comes between d
// and d*9/8, and a busy connection sets one deadline per d/8 instead of one per
// read. With TLS a record counts when all of it has arrived.
func (c *Conn) arm(armed *time.Duration, d time.Duration, set func(time.Time) error) error {
	now := time.Since(c.born)
	want := now + d
	if !c.limit.IsZero() {
		if end := c.limit.Sub(c.born); end < want+d/8 {
			return c.armUntil(armed, end, set)
		}
	}
	if *armed >= want {
		return nil
	}
	return c.armUntil(armed, want+d/8, set)
}

func (c *Conn) armUntil(armed *time.Duration, end time.Duration, set func(time.Time) error) error {
	if *armed == end {
		return nil
	}
	*armed = end
	return set(c.born.Add(end))
}

// saidMore reports that something came after the answer. It looks at the socket only if
// the last read may have left something there.
func (c *Conn) saidMore() bool { return c.R.Buffered() > 0 || c.filled && !c.alive() }

// alive looks, without waiting, whether the upstream closed the idle connection
// or sent something unasked, which would pass for the next answer. It costs one
// system call. A connection without a system socket below counts as alive.
func (c *Conn) alive() bool {
	if c.below != nil && !c.drained {
		if c.readHeld(c.probe[:]); !c.drained {
			return false
		}
	}
	return c.transport.IsQuiet()
}

// readHeld reads what TLS has taken from the socket already. A read of TLS returns one
// record, and each piece that is passed on costs a system call.
func (c *Conn) readHeld(p []byte) (n int) {
	var err error
	c.below.dry = true
	for err == nil && n < len(p) {
		var m int
		m, err = c.raw.Read(p[n:])
		n += m
	}
	c.below.dry = false
	c.drained = err == os.ErrDeadlineExceeded // any other error comes again with the next read
	return n
}

// Cancel breaks off the exchange from another goroutine: its reads and writes end
// with net.ErrClosed. The user still has to Release the connection. TLS is not
// told: it would wait to say good-bye.
func (c *Conn) Cancel() { _ = c.transport.Close() }

// Release ends the exchange: a connection that may serve another one goes back
// to the pool, any other one is closed. Nothing of c may be used after it. A
// second call is ignored as long as c does not serve again; later it would end
// the exchange of another.
func (c *Conn) Release(reusable bool) {
	if !c.inUse.CompareAndSwap(true, false) {
		return
	}
	c.pool.release(c, reusable)
}
