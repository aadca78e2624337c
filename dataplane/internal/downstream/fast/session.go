package fast

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream"
)

// session has no state of its own, so making one allocates nothing.
type session struct{ ctx *fasthttp.RequestCtx }

// Session is that of a request.
func Session(ctx *fasthttp.RequestCtx) downstream.Session { return session{ctx} }

// Parse reads a head as the server does.
func Parse(head string, r *downstream.Request) error {
	var h fasthttp.RequestHeader
	err := h.Read(bufio.NewReaderSize(strings.NewReader(head), len(head)))
	describe(&h, r)
	return err
}

// StatusText is the reason phrase of a status.
func StatusText(status int) string { return fasthttp.StatusMessage(status) }

func describe(h *fasthttp.RequestHeader, r *downstream.Request) {
	r.Method, r.Target, r.Protocol, r.Section = h.Method(), h.RequestURI(), h.Protocol(), h.RawHeaders()
	r.Length = int64(h.ContentLength())
}

func (s session) Request(r *downstream.Request) {
	describe(&s.ctx.Request.Header, r)
	if r.Length == chunkedBody {
		r.Length = downstream.Chunked
	}
	r.Peer, r.TLS = downstream.PeerAddr(s.ctx.RemoteAddr()), s.ctx.IsTLS()
	r.Local = s.ctx.LocalAddr()
}

func (s session) Body() io.Reader             { return s.ctx.RequestBodyStream() }
func (s session) Buffer() []byte              { return s.ctx.Response.SwapBody(nil)[:0] }
func (s session) Watch(c downstream.Canceler) { downstream.Watch(s.ctx.Conn(), c) }
func (s session) Gone() bool                  { return downstream.Gone(s.ctx.Conn()) }
func (s session) Postpone(d time.Duration)    { downstream.Postpone(s.ctx.Conn(), d) }

// Inform writes past fasthttp, which has sent all earlier responses, see Configure.
func (s session) Inform(h *downstream.Head) {
	if s.ctx.Request.Header.IsHTTP11() {
		// That the client has left is noticed with the final response.
		_, _ = fmt.Fprintf(s.ctx.Conn(), "HTTP/1.1 %d %s%s\r\n\r\n", h.Status, StatusText(h.Status), h.Lines)
	}
}

func (s session) Reply(h *downstream.Head, body []byte) []byte {
	s.writeHead(h)
	return s.ctx.Response.SwapBody(body)
}

func (s session) Stream(h *downstream.Head, length int64, body downstream.Body) {
	s.writeHead(h)
	if length < 0 && !s.ctx.Request.Header.IsHTTP11() {
		s.streamUntilClose(body)
		return
	}
	s.ctx.Response.ImmediateHeaderFlush = true
	s.ctx.Response.SetBodyStream(largePieces{body}, int(length))
}

// largePieces has fasthttp use WriteTo. It would read pieces of 4 KiB, which takes four times as
// many system calls.
type largePieces struct{ downstream.Body }

func (largePieces) SupportsBodyWriteTo() bool { return true }

// streamUntilClose serves an HTTP/1.0 client, which knows no chunks: the end of
// the connection is the end of the answer (RFC 9112 §6.3). fasthttp would send
// chunks, so the connection is taken from it.
func (s session) streamUntilClose(body downstream.Body) {
	header := &s.ctx.Response.Header
	header.SetConnectionClose()
	head := header.Header()
	s.ctx.HijackSetNoResponse(true)
	s.ctx.Hijack(func(c net.Conn) {
		_, err := c.Write(head)
		if err == nil {
			_, err = io.Copy(c, body)
		}
		_ = body.CloseWithError(err)
		_ = c.Close()
	})
}

// writeHead keeps the field lines as they are and in their order. fasthttp would put the time of
// sending into Date, which says when the response was made (RFC 9110 §6.6.1), and keep the last
// line of several Server, Content-Type or Content-Encoding. So the lines go where it takes bytes
// as they come, behind the reason phrase.
//
// Content-Length stays fasthttp's: it has to agree with what it writes.
func (s session) writeHead(h *downstream.Head) {
	header, reason := &s.ctx.Response.Header, StatusText(h.Status)
	if !h.Dated {
		h.Lines = fasthttp.AppendHTTPDate(h.Name("Date"), time.Now())
	}
	room, n := blanks, len(reason)+len(h.Lines)
	if n > len(room) {
		room = make([]byte, n)
	}
	header.SetStatusCode(h.Status)
	header.SetStatusMessage(room[:n])
	message := header.StatusMessage() // it would have made blanks of the line ends
	copy(message[copy(message, reason):], h.Lines)
	if h.Length != nil {
		header.SetBytesV("Content-Length", h.Length)
	}
	// Where a chunked body ended fasthttp does not know.
	if h.Close || s.ctx.Request.Header.ContentLength() == chunkedBody {
		header.SetConnectionClose()
	}
	if h.Linger {
		downstream.Linger(s.ctx.Conn())
	}
}

var blanks = bytes.Repeat([]byte{' '}, 4<<10)
