package downstream

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"time"
)

// Session is the caller's side of one request. Exactly one of Reply and Stream ends it.
type Session interface {
	// Request fills in the head, which is valid until the response has been written.
	Request(*Request)
	// Body is the request body with its framing; nil = none.
	Body() io.Reader
	// Buffer hands over empty memory for the body of Reply.
	Buffer() []byte
	// Inform sends an interim response at once, if the caller can take one.
	Inform(*Head)
	// Reply keeps body, and returns memory that it has to spare.
	Reply(h *Head, body []byte) (spare []byte)
	// Stream sends a body of that length, or Chunked, after the handler has returned.
	Stream(h *Head, length int64, body Body)
	// Watch cancels something when the caller leaves, in place of what was watched before; nil = nothing.
	Watch(Canceler)
	// Gone reports whether the caller has left.
	Gone() bool
	// Postpone gives the caller that much more time to send the body.
	Postpone(time.Duration)
}

// Lengths of a body that are no number of bytes.
const (
	Chunked = -1
	NoBody  = -2
)

// PieceSize is how many bytes of a chunked response a session sends with one system call.
const PieceSize = 16 << 10

// Request is the head of a request, unchecked and as it came.
type Request struct {
	Method, Target, Protocol []byte
	Section                  []byte // the header section
	Length                   int64  // of the body, or Chunked or NoBody
	Peer                     netip.Addr
	Local                    net.Addr // that the peer has connected to; nil without a connection
	TLS                      bool
	IsMessage                bool // It has come on a WebSocket, whose origin was admitted with the handshake.
}

// Body is a streamed response body. The session closes it however it ends, with its own error.
type Body interface {
	io.Reader
	io.WriterTo
	CloseWithError(error) error
}

// Head is the head of a response.
type Head struct {
	Status int
	Lines  []byte // each field line behind a CRLF
	Length []byte // the Content-Length of a body that is left out
	Dated  bool   // Lines has a Date; else the session adds one
	Close  bool   // the connection ends after the response
	Linger bool   // and the caller may still be sending
}

// Begin starts another head.
func (h *Head) Begin(status int) { *h = Head{Status: status, Lines: h.Lines[:0]} }

// Name is Lines with the beginning of another line, for a value without line ends to be appended.
func (h *Head) Name(name string) []byte {
	return append(append(append(h.Lines, '\r', '\n'), name...), ':', ' ')
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// Add adds a field line.
func (h *Head) Add(name, value string) {
	if strings.IndexByte(value, '\n') >= 0 || strings.IndexByte(value, '\r') >= 0 {
		value = oneLine.Replace(value)
	}
	h.Lines = append(h.Name(name), value...)
}

// Handler is what a server hands its sessions to.
type Handler interface {
	Serve(Session)
	// Expect decides on a request that waits for "100 Continue"; nil = it has replied.
	Expect(Session) Expected
	// Reject replies to a request that the server could not read.
	Reject(Session, Fault)
	// BodyLimits tells whether a request body of that length is too large for its target, and how
	// long it may pause, if that is known.
	BodyLimits(target []byte, length int64) (tooLarge bool, timeout time.Duration, ok bool)
}

// Expected is an accepted request whose body has been asked for. One of its methods is called, once.
type Expected interface {
	Serve()
	Abandon() // the body did not come
}

// Fault is why a request could not be read.
type Fault uint8

// The faults.
const (
	Malformed Fault = iota
	LongTarget
	LongHead
	LargeBody
	TooSlow
	HTTP2
)

// PeerAddr is the address at the other end of the connection; invalid for one
// that is not TCP, as in tests.
func PeerAddr(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr()
	}
	return netip.Addr{}
}
