package proxy

import (
	"bufio"
	"errors"
	"io"
	"net"
	"syscall"

	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/upstream/forward"
)

const (
	noBody = forward.NoBody
	// maxBuffered bounds a body that is held in memory, in either direction, in
	// bytes. A larger request body is streamed and cannot be sent again.
	maxBuffered = 64 << 10
)

var (
	errBodyTooLarge = errors.New("proxy: the request body exceeds the limit")
	errBatchTooLong = errors.New("proxy: the batch holds more calls than max_batch allows")
	errUnpaid       = errors.New("proxy: the account has no units for the calls in the rest of the body")
)

// readBody takes a small request body into memory, so that the request can be
// sent again; a larger one is left to be streamed.
func (p *Proxy) readBody(x *exchange) bool {
	if x.expectation == expectsBody {
		x.expectation = continued // and the client is told to go on
		return false
	}
	err := x.readBody()
	if x.plan.BodyIsQuestion(x.method) {
		x.waited = p.Clock() // cache and provider's limit are asked now
	}
	if err == nil {
		return true
	}
	x.returnAttempt() // the caller has used up his own share all the same
	return p.refuse(x, bodyRefusal(err))
}

func (x *exchange) readBody() error {
	source := x.ctx.RequestBodyStream()
	length := x.ctx.Request.Header.ContentLength()
	if source == nil || length == 0 {
		if length == 0 && (x.method == outcome.MethodPost || x.method == outcome.MethodPut || x.method == outcome.MethodPatch) {
			x.bodyLength = 0 // RFC 9110 §8.6: these announce even an empty body
		}
		return nil
	}
	if length == chunkedBody {
		length = -1
	}
	x.source = clientBody{x: x, r: source, left: x.snap.MaxBody, announced: int64(length)}
	counted := &x.source
	if length < 0 {
		counted.chunks.ResetRequest(bufio.NewReader(source))
		counted.r = &counted.chunks
	}
	if x.plan.BodyIsQuestion(x.method) {
		counted.most = x.plan.RPC.MaxBatch
	}
	if length > maxBuffered && !x.paysForCalls() {
		x.bodyStream, x.bodyLength = counted, int64(length)
		return nil
	}
	held, err := readUpTo(counted, x.bodyBuf[:0], maxBuffered+1)
	x.bodyBuf = held
	if err != nil {
		return err
	}
	x.body = held
	if len(held) > maxBuffered {
		x.bodyStream, x.bodyLength = counted, int64(length)
		return nil
	}
	x.bodyLength = int64(len(held))
	return nil
}

// bufferAnswer takes an answer into memory however it is framed, if it has at most most
// bytes. A longer one is left to be streamed, behind what was read of it.
func (x *exchange) bufferAnswer(most int) error {
	if x.response.Body == http1.Fixed && x.response.Length > int64(most) {
		return nil
	}
	body, all := x.ctx.Response.SwapBody(nil)[:0], most+1
	if x.response.Body == http1.Fixed {
		if all = int(x.response.Length); cap(body) < all {
			body = make([]byte, 0, all)
		}
	}
	var from io.Reader = &x.answer
	if x.response.Body != http1.Fixed && x.response.Status < 300 && !x.plan.BodyIsQuestion(x.method) && !x.mayHaveLinks() {
		x.flowing = flowingBody{x: x}
		from = &x.flowing
	}
	body, err := readUpTo(from, body, all)
	if errors.Is(err, errPaused) {
		x.prefix = body
		return nil
	}
	if err != nil {
		return err
	}
	if len(body) > most {
		x.prefix = body
		return nil
	}
	x.ctx.Response.SwapBody(body)
	x.response.Length, x.buffered = int64(len(body)), true
	if x.response.Body != http1.UntilClose { // which may have been cut, and must not be stored
		x.response.Body = http1.Fixed
	}
	return nil
}

// readUpTo reads to the end of r, or until n bytes are there.
func readUpTo(r io.Reader, dst []byte, n int) ([]byte, error) {
	for len(dst) < n {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		m, err := r.Read(dst[len(dst):min(cap(dst), n)])
		dst = dst[:len(dst)+m]
		if err == io.EOF {
			break
		}
		if err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// clientBody reads the client's body, counts it, holds it to the size limit and
// remembers a failure, which is then the client's and not the upstream's.
type clientBody struct {
	x         *exchange
	r         io.Reader
	left      int64 // to the size limit
	announced int64 // by Content-Length; negative = chunked
	chunks    http1.Body

	calls jsonrpc.Counter
	most  int // calls; 0 = not counted
}

func (b *clientBody) Read(p []byte) (int, error) {
	begin := b.x.clientTurn()
	n, err := b.r.Read(p)
	b.x.clientDone(begin)
	b.x.bodyIn += int64(n)
	if b.left -= int64(n); b.left < 0 {
		n, err = 0, errBodyTooLarge
	}
	if b.most > 0 && b.calls.Add(p[:n]) > b.most {
		n, err = 0, errBatchTooLong
	}
	if err == io.EOF && b.x.bodyIn < b.announced {
		err = io.ErrUnexpectedEOF
	}
	if err != nil && err != io.EOF {
		b.x.failedBody = err
	}
	return n, err
}

func bodyRefusal(err error) refusal {
	var netErr net.Error
	switch {
	case errors.Is(err, errBodyTooLarge):
		return refusalLargeBody
	case errors.Is(err, errBatchTooLong):
		return refusalLongBatch
	case errors.As(err, &netErr) && netErr.Timeout():
		return refusalSlowBody
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return refusalCutBody
	}
	return refusalBadBody
}
