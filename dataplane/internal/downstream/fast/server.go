// Package fast adapts fasthttp's server to downstream.Session and downstream.Handler.
package fast

import (
	"math"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream"
)

// readBuffer holds a request's whole head, in bytes: 64 KiB and room for the
// request line's frame.
const readBuffer = 68 << 10

// writeBuffer holds a piece of an answer with the head or the chunk's frame around it,
// in bytes, so that they are sent with one system call.
const writeBuffer = downstream.PieceSize + 2<<10

// Configure sets what the request path needs of a server that serves it; addresses,
// idle and header timeouts and caps are left to the caller.
func Configure(s *fasthttp.Server, h downstream.Handler) {
	p := hooks{h}
	s.Handler = func(ctx *fasthttp.RequestCtx) { Serve(ctx, h) }
	s.ErrorHandler = p.parseError
	s.ExpectHandler = p.expect
	s.HeaderReceived = p.headReceived

	s.ReadBufferSize = readBuffer
	s.WriteBufferSize = writeBuffer
	s.StreamRequestBody = true
	// fasthttp reads so much of a body before it calls the handler: the least
	// that it allows, because the handler may refuse the body.
	s.MaxRequestBodySize = 1
	s.DisablePreParseMultipartForm = true

	s.NoDefaultServerHeader = true
	s.NoDefaultContentType = true
	s.NoDefaultDate = true // until Response.Reset; see writeHead
	s.LazyRequestTime = true
	// An idle connection keeps no write buffer. Besides, each answer is sent as soon as
	// it is complete: otherwise fasthttp keeps it back while the client's next request
	// is there already, for as long as that one takes.
	s.ReduceMemoryUsage = true
	s.KeepHijackedConns = true // or each WebSocket would keep its read buffer and a goroutine
	s.CloseOnShutdown = true
	s.SecureErrorLogMessage = true
}

// chunkedBody is the Content-Length that headReceived gives a chunked request. fasthttp
// then hands out the bytes as they came, and http1 reads the chunks: fasthttp would let
// pass what others read differently, a bare LF at their end for one.
const chunkedBody = math.MaxInt

// headReceived runs between the head and the body of a request. The body gets
// a time of its own; one that is declared too large is not waited for: fasthttp
// leaves a body alone only if it seems to wait for "100 Continue", so that is
// what it is told, and expect refuses it.
func (p hooks) headReceived(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	switch h.ContentLength() {
	case -1:
		h.SetContentLength(chunkedBody)
	case chunkedBody:
		h.SetContentLength(chunkedBody - 1) // as much too large
	}
	length := int64(h.ContentLength())
	if length == 0 || length == downstream.NoBody {
		return fasthttp.RequestConfig{}
	}
	if length == chunkedBody {
		length = downstream.Chunked
	}
	tooLarge, timeout, known := p.BodyLimits(h.RequestURI(), length)
	if !known {
		return fasthttp.RequestConfig{}
	}
	if tooLarge {
		h.Set("Expect", "100-continue")
	}
	return fasthttp.RequestConfig{ReadTimeout: timeout}
}
